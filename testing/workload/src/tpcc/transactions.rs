//! The five transactions (clauses 2.4 to 2.8). The input of one is drawn first, so that it can run again after a conflict.

use super::random::Random;
use super::schema::{DISTRICTS, Database};
use super::session::{Cents, Error, Session};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    NewOrder,
    Payment,
    OrderStatus,
    Delivery,
    StockLevel,
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Kind::NewOrder => "new-order",
            Kind::Payment => "payment",
            Kind::OrderStatus => "order-status",
            Kind::Delivery => "delivery",
            Kind::StockLevel => "stock-level",
        }
    }

    /// By the mix of clause 5.2.3.
    pub(super) fn draw(random: &mut Random) -> Kind {
        match random.within(1, 100) {
            ..=45 => Kind::NewOrder,
            46..=88 => Kind::Payment,
            89..=92 => Kind::OrderStatus,
            93..=96 => Kind::Delivery,
            _ => Kind::StockLevel,
        }
    }
}

#[derive(Clone, Copy)]
pub struct District {
    pub warehouse: i32,
    pub number: i32,
}

pub enum Customer {
    Numbered(i32),
    Named(String),
}

impl Customer {
    fn draw(random: &mut Random, database: &Database) -> Customer {
        match random.in_percent(60) {
            true => Customer::Named(random.name_to_ask_for(database)),
            false => Customer::Numbered(random.customer(database)),
        }
    }

    /// Of those with a name, the one in the middle is meant.
    async fn number(&self, session: &mut Session, at: District) -> Result<i32, Error> {
        let name = match self {
            Customer::Numbered(number) => return Ok(*number),
            Customer::Named(name) => name,
        };
        let sql =
            "select c_id from customer where c_w_id = $1 and c_d_id = $2 and c_last = $3 order by c_first";
        let rows = session.rows(sql, &[&at.warehouse, &at.number, name]).await?;
        rows.get(rows.len().saturating_sub(1) / 2).ok_or_else(|| Error::Missing(sql.to_owned()))?.integer(0)
    }
}

/// Lines sort in the order in which their stock is locked, so that two orders do not deadlock.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Line {
    item: i32,
    supplier: i32,
    quantity: i32,
}

/// What a terminal has entered.
pub enum Input {
    NewOrder { at: District, customer: i32, lines: Vec<Line> },
    Payment { at: District, home: District, customer: Customer, amount: Cents },
    OrderStatus { at: District, customer: Customer },
    Delivery { warehouse: i32, carrier: i32 },
    StockLevel { at: District, threshold: i32 },
}

/// How a transaction must end.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum End {
    Commit,
    Rollback,
}

impl Input {
    /// `own`: the district of the terminal.
    pub fn draw(kind: Kind, random: &mut Random, database: &Database, own: District) -> Input {
        let warehouse = own.warehouse;
        let at = District { warehouse, number: random.within(1, DISTRICTS) };
        match kind {
            Kind::NewOrder => Input::NewOrder {
                at,
                customer: random.customer(database),
                lines: draw_lines(random, database, warehouse),
            },
            Kind::Payment => {
                let remote = District {
                    warehouse: random.remote_warehouse(database, warehouse),
                    number: random.within(1, DISTRICTS),
                };
                let home = if random.in_percent(15) { remote } else { at };
                let amount = Cents(random.within(100, 500_000));
                Input::Payment { at, home, customer: Customer::draw(random, database), amount }
            }
            Kind::OrderStatus => Input::OrderStatus { at, customer: Customer::draw(random, database) },
            Kind::Delivery => Input::Delivery { warehouse, carrier: random.within(1, 10) },
            Kind::StockLevel => Input::StockLevel { at: own, threshold: random.within(10, 20) },
        }
    }

    /// Runs the statements between BEGIN and the end.
    pub async fn run(&self, session: &mut Session) -> Result<End, Error> {
        match self {
            Input::NewOrder { at, customer, lines } => {
                return new_order(session, *at, *customer, lines).await;
            }
            Input::Payment { at, home, customer, amount } => {
                payment(session, *at, *home, customer, *amount).await?
            }
            Input::OrderStatus { at, customer } => order_status(session, *at, customer).await?,
            Input::Delivery { warehouse, carrier } => {
                for number in 1..=DISTRICTS {
                    deliver(session, District { warehouse: *warehouse, number }, *carrier).await?;
                }
            }
            Input::StockLevel { at, threshold } => stock_level(session, *at, *threshold).await?,
        }
        Ok(End::Commit)
    }
}

/// One order in a hundred ends with an item that does not exist.
fn draw_lines(random: &mut Random, database: &Database, warehouse: i32) -> Vec<Line> {
    let count = random.within(5, 15);
    let line = |_| {
        let supplier =
            if random.in_percent(1) { random.remote_warehouse(database, warehouse) } else { warehouse };
        Line { item: random.item(database), supplier, quantity: random.within(1, 10) }
    };
    let mut lines: Vec<Line> = (0..count).map(line).collect();
    if random.in_percent(1) {
        lines[0].item = database.items() + 1;
    }
    lines.sort();
    lines
}

async fn new_order(session: &mut Session, at: District, customer: i32, lines: &[Line]) -> Result<End, Error> {
    let District { warehouse, number: district } = at;
    session.row("select w_tax from warehouse where w_id = $1", &[&warehouse]).await?;
    let sql = "update district set d_next_o_id = d_next_o_id + 1 where d_w_id = $1 and d_id = $2 returning d_next_o_id - 1, d_tax";
    let order = session.row(sql, &[&warehouse, &district]).await?.integer(0)?;
    let sql =
        "select c_discount, c_last, c_credit from customer where c_w_id = $1 and c_d_id = $2 and c_id = $3";
    session.row(sql, &[&warehouse, &district, &customer]).await?;

    let (count, all_local) =
        (lines.len() as i32, i32::from(lines.iter().all(|line| line.supplier == warehouse)));
    let sql = "insert into orders (o_w_id, o_d_id, o_id, o_c_id, o_entry_d, o_ol_cnt, o_all_local) \
        values ($1, $2, $3, $4, localtimestamp, $5, $6)";
    session.rows(sql, &[&warehouse, &district, &order, &customer, &count, &all_local]).await?;
    let sql = "insert into new_order (no_w_id, no_d_id, no_o_id) values ($1, $2, $3)";
    session.rows(sql, &[&warehouse, &district, &order]).await?;

    let take = format!(
        "update stock set s_quantity = s_quantity - $3 + case when s_quantity - $3 < 10 then 91 else 0 end, \
        s_ytd = s_ytd + $3, s_order_cnt = s_order_cnt + 1, s_remote_cnt = s_remote_cnt + $4 \
        where s_w_id = $1 and s_i_id = $2 returning s_dist_{district:02}, s_quantity, s_data"
    );
    for (number, Line { item, supplier, quantity }) in (1_i32..).zip(lines) {
        let sql = "select i_price, i_name, i_data from item where i_id = $1";
        let Some(found) = session.rows(sql, &[item]).await?.pop() else { return Ok(End::Rollback) };
        let amount = Cents(found.cents(0)?.0 * quantity);

        let remote = i32::from(*supplier != warehouse);
        let info = session.row(&take, &[supplier, item, quantity, &remote]).await?.text(0)?;
        let sql = "insert into order_line \
            (ol_w_id, ol_d_id, ol_o_id, ol_number, ol_i_id, ol_supply_w_id, ol_quantity, ol_amount, ol_dist_info) \
            values ($1, $2, $3, $4, $5, $6, $7, $8, $9)";
        session
            .rows(sql, &[&warehouse, &district, &order, &number, item, supplier, quantity, &amount, &info])
            .await?;
    }
    Ok(End::Commit)
}

/// A customer of the district `home` pays `at` a district.
async fn payment(
    session: &mut Session,
    at: District,
    home: District,
    customer: &Customer,
    amount: Cents,
) -> Result<(), Error> {
    let sql = "update warehouse set w_ytd = w_ytd + $2 where w_id = $1 \
        returning w_name, w_street_1, w_street_2, w_city, w_state, w_zip";
    let warehouse_name = session.row(sql, &[&at.warehouse, &amount]).await?.text(0)?;
    let sql = "update district set d_ytd = d_ytd + $3 where d_w_id = $1 and d_id = $2 \
        returning d_name, d_street_1, d_street_2, d_city, d_state, d_zip";
    let district_name = session.row(sql, &[&at.warehouse, &at.number, &amount]).await?.text(0)?;

    let customer = customer.number(session, home).await?;
    let sql = "update customer \
        set c_balance = c_balance - $4, c_ytd_payment = c_ytd_payment + $4, c_payment_cnt = c_payment_cnt + 1 \
        where c_w_id = $1 and c_d_id = $2 and c_id = $3 \
        returning c_credit, c_first, c_middle, c_last, c_street_1, c_street_2, c_city, c_state, c_zip, c_phone, c_since, \
        c_credit_lim, c_discount, c_balance";
    let credit = session.row(sql, &[&home.warehouse, &home.number, &customer, &amount]).await?.text(0)?;
    if credit == "BC" {
        let note =
            format!("{customer} {} {} {} {} {amount} ", home.number, home.warehouse, at.number, at.warehouse);
        let sql = "update customer set c_data = left($4 || c_data, 500) where c_w_id = $1 and c_d_id = $2 and c_id = $3 \
            returning left(c_data, 200)";
        session.row(sql, &[&home.warehouse, &home.number, &customer, &note]).await?;
    }

    let names = format!("{warehouse_name}    {district_name}");
    let sql = "insert into history (h_c_w_id, h_c_d_id, h_c_id, h_w_id, h_d_id, h_date, h_amount, h_data) \
        values ($1, $2, $3, $4, $5, localtimestamp, $6, $7)";
    session
        .rows(sql, &[&home.warehouse, &home.number, &customer, &at.warehouse, &at.number, &amount, &names])
        .await?;
    Ok(())
}

async fn order_status(session: &mut Session, at: District, customer: &Customer) -> Result<(), Error> {
    let customer = customer.number(session, at).await?;
    let sql = "select c_balance, c_first, c_middle, c_last from customer where c_w_id = $1 and c_d_id = $2 and c_id = $3";
    session.row(sql, &[&at.warehouse, &at.number, &customer]).await?;

    let sql = "select o_id, o_entry_d, o_carrier_id from orders where o_w_id = $1 and o_d_id = $2 and o_c_id = $3 \
        order by o_id desc limit 1";
    let order = session.row(sql, &[&at.warehouse, &at.number, &customer]).await?.integer(0)?;
    let sql = "select ol_i_id, ol_supply_w_id, ol_quantity, ol_amount, ol_delivery_d from order_line \
        where ol_w_id = $1 and ol_d_id = $2 and ol_o_id = $3";
    session.row(sql, &[&at.warehouse, &at.number, &order]).await?;
    Ok(())
}

/// Delivers the oldest new order of a district, if it has one.
async fn deliver(session: &mut Session, at: District, carrier: i32) -> Result<(), Error> {
    let District { warehouse, number: district } = at;
    let sql = "select no_o_id from new_order where no_w_id = $1 and no_d_id = $2 order by no_o_id limit 1 for update";
    let Some(oldest) = session.rows(sql, &[&warehouse, &district]).await?.pop() else { return Ok(()) };
    let order = oldest.integer(0)?;
    let sql = "delete from new_order where no_w_id = $1 and no_d_id = $2 and no_o_id = $3 returning no_o_id";
    session.row(sql, &[&warehouse, &district, &order]).await?;

    let sql = "update orders set o_carrier_id = $4 where o_w_id = $1 and o_d_id = $2 and o_id = $3 returning o_c_id";
    let customer = session.row(sql, &[&warehouse, &district, &order, &carrier]).await?.integer(0)?;
    let sql = "update order_line set ol_delivery_d = localtimestamp where ol_w_id = $1 and ol_d_id = $2 and ol_o_id = $3 \
        returning ol_amount";
    let lines = session.rows(sql, &[&warehouse, &district, &order]).await?;
    let total = Cents(lines.iter().map(|line| Ok(line.cents(0)?.0)).sum::<Result<i32, Error>>()?);

    let sql = "update customer set c_balance = c_balance + $4, c_delivery_cnt = c_delivery_cnt + 1 \
        where c_w_id = $1 and c_d_id = $2 and c_id = $3";
    session.rows(sql, &[&warehouse, &district, &customer, &total]).await?;
    Ok(())
}

/// Counts the items of the last twenty orders that are running out.
async fn stock_level(session: &mut Session, at: District, threshold: i32) -> Result<(), Error> {
    let sql = "select d_next_o_id from district where d_w_id = $1 and d_id = $2";
    let next = session.row(sql, &[&at.warehouse, &at.number]).await?.integer(0)?;
    let sql = "select count(distinct s_i_id) from order_line join stock on s_w_id = ol_w_id and s_i_id = ol_i_id \
        where ol_w_id = $1 and ol_d_id = $2 and ol_o_id >= $3 and ol_o_id < $4 and s_quantity < $5";
    session.row(sql, &[&at.warehouse, &at.number, &(next - 20), &next, &threshold]).await?;
    Ok(())
}
