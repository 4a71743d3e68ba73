//! The twelve conditions that hold between the tables whatever the terminals have done (clause 3.3.2).

use super::schema::Database;
use super::session::{Error, Session, Values};
use futures::future::BoxFuture;

/// A condition that does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Its number in the specification.
    pub number: usize,
    pub condition: &'static str,
    /// How many rows break it.
    pub rows: i32,
}

/// What the conditions are made of. A sum over no rows is absent, so the conditions join these from the left.
const SUMS: &str = "with
    of_orders as (select o_w_id w, o_d_id d, max(o_id) newest, count(*) orders, sum(o_ol_cnt) lines from orders group by 1, 2),
    of_new as (select no_w_id w, no_d_id d, min(no_o_id) oldest, max(no_o_id) newest, count(*) orders from new_order group by 1, 2),
    of_lines as (
        select ol_w_id w, ol_d_id d, ol_o_id o, count(*) lines, count(ol_delivery_d) delivered,
            sum(ol_amount) filter (where ol_delivery_d is not null) amount
        from order_line group by 1, 2, 3),
    bought as (
        select w, d, o_c_id c, sum(amount) amount from orders join of_lines on (w, d, o) = (o_w_id, o_d_id, o_id) group by 1, 2, 3),
    paid as (select h_c_w_id w, h_c_d_id d, h_c_id c, sum(h_amount) amount from history group by 1, 2, 3)";

/// Each with the rows that break it.
const CONDITIONS: [(&str, &str); 12] = [
    (
        "a warehouse has taken in what its districts have",
        "warehouse left join (select d_w_id w, sum(d_ytd) amount from district group by 1) s on w = w_id
        where w_ytd is distinct from amount",
    ),
    (
        "a district's next order follows its newest",
        "district left join of_orders o on (o.w, o.d) = (d_w_id, d_id) left join of_new n on (n.w, n.d) = (d_w_id, d_id)
        where d_next_o_id - 1 is distinct from o.newest or d_next_o_id - 1 <> n.newest",
    ),
    ("a district's new orders have no gap", "of_new where newest - oldest + 1 <> orders"),
    (
        "a district has as many lines as its orders say",
        "of_orders o full join (select w, d, sum(lines) lines from of_lines group by 1, 2) l using (w, d)
        where o.lines is distinct from l.lines",
    ),
    (
        "an order is new exactly if it has no carrier",
        "orders full join new_order on no_w_id = o_w_id and no_d_id = o_d_id and no_o_id = o_id
        where o_id is null or (o_carrier_id is null) <> (no_o_id is not null)",
    ),
    (
        "an order has as many lines as it says",
        "orders left join of_lines on (w, d, o) = (o_w_id, o_d_id, o_id) where o_ol_cnt is distinct from lines",
    ),
    (
        "a line is delivered exactly if its order has a carrier",
        "orders join of_lines on (w, d, o) = (o_w_id, o_d_id, o_id)
        where delivered <> case when o_carrier_id is null then 0 else lines end",
    ),
    (
        "a warehouse has taken in what its history says",
        "warehouse left join (select h_w_id w, sum(h_amount) amount from history group by 1) s on w = w_id
        where w_ytd is distinct from amount",
    ),
    (
        "a district has taken in what its history says",
        "district left join (select h_w_id w, h_d_id d, sum(h_amount) amount from history group by 1, 2) s on (w, d) = (d_w_id, d_id)
        where d_ytd is distinct from amount",
    ),
    (
        "a customer's balance is the deliveries less the payments",
        "customer left join bought b on (b.w, b.d, b.c) = (c_w_id, c_d_id, c_id)
        left join paid p on (p.w, p.d, p.c) = (c_w_id, c_d_id, c_id)
        where c_balance is distinct from coalesce(b.amount, 0) - p.amount",
    ),
    // The specification has the first deliveries alone, which is true only until a terminal delivers.
    (
        "a district's orders are new, or among its first deliveries, or among its customers'",
        "(select c_w_id w, c_d_id d, sum(c_delivery_cnt) deliveries from customer group by 1, 2) c
        left join of_orders o using (w, d) left join of_new n using (w, d)
        where o.orders - coalesce(n.orders, 0) is distinct from deliveries + $1",
    ),
    (
        "a customer's balance and payments add up to the deliveries",
        "customer left join bought on (w, d, c) = (c_w_id, c_d_id, c_id)
        where c_balance + c_ytd_payment is distinct from coalesce(amount, 0)",
    ),
];

/// Tests all conditions. Each is one statement, so terminals may run meanwhile.
///
/// # Errors
/// A statement has failed.
pub fn check(database: &Database) -> BoxFuture<'_, Result<Vec<Violation>, Error>> {
    Box::pin(async move {
        let mut session = Session::open(database.url_of(1), Values::InText).await?;
        let mut violations = Vec::new();
        for (number, (condition, breaking)) in (1..).zip(CONDITIONS) {
            let sql = format!("{SUMS} select count(*) from {breaking}");
            let rows = session.row(&sql, &[&database.delivered()]).await?.integer(0)?;
            if rows > 0 {
                violations.push(Violation { number, condition, rows });
            }
        }
        Ok(violations)
    })
}
