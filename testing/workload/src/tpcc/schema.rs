//! The nine tables (clause 1.3), how many rows they begin with, and where these lie.

/// The schema that holds the tables.
pub const SCHEMA: &str = "tpcc";
/// Of each warehouse.
pub const DISTRICTS: i32 = 10;
/// It leaves each district 30 customers.
pub const SHRINK_MAX: i32 = 100;

/// A database of the workload.
#[derive(Clone, Debug)]
pub struct Database {
    /// One at least. The warehouses are dealt to them in turn.
    pub urls: Vec<String>,
    pub warehouses: i32,
    /// Divides the numbers of items, customers and orders; from 1, as specified, to `SHRINK_MAX`.
    pub shrink: i32,
    /// Regions of a Meridian database, to which the warehouses are dealt in turn. Without any, the tables are plain.
    pub regions: Vec<String>,
}

impl Database {
    pub(super) fn items(&self) -> i32 {
        100_000 / self.shrink
    }

    /// Of each district, which begins with an order of each.
    pub(super) fn customers(&self) -> i32 {
        3_000 / self.shrink
    }

    /// The orders of each district that have been delivered at the start.
    pub(super) fn delivered(&self) -> i32 {
        self.customers() * 7 / 10
    }

    pub(super) fn url_of(&self, warehouse: i32) -> &str {
        &self.urls[(warehouse - 1) as usize % self.urls.len()]
    }

    /// The statements that make the empty tables.
    pub(super) fn definitions(&self) -> Vec<String> {
        let indexes = [
            "create index on customer (c_w_id, c_d_id, c_last, c_first)",
            "create index on orders (o_w_id, o_d_id, o_c_id, o_id)",
        ];
        TABLES.iter().map(|table| self.definition(table)).chain(indexes.map(str::to_owned)).collect()
    }

    fn definition(&self, table: &Table) -> String {
        let mut elements: Vec<String> = table.columns.iter().map(|column| (*column).to_owned()).collect();
        let locality = match table.warehouse {
            _ if self.regions.is_empty() => "",
            None => "locality global",
            Some(warehouse) => {
                elements.push(self.region_column(warehouse));
                "locality regional by row as region"
            }
        };
        elements.extend(table.key.map(|key| format!("primary key ({key})")));
        format!("create table {} ({}) {locality}", table.name, elements.join(", "))
    }

    /// A statement that names a warehouse thus asks one region.
    fn region_column(&self, warehouse: &str) -> String {
        let arm = |(at, region): (usize, &String)| {
            format!("when {at} then '{}'::meridian_internal_region", region.replace('\'', "''"))
        };
        let arms: Vec<String> = self.regions.iter().enumerate().map(arm).collect();
        let region = format!("case ({warehouse} - 1) % {} {} end", self.regions.len(), arms.join(" "));
        format!("region meridian_internal_region not null generated always as ({region}) stored")
    }
}

pub struct Table {
    pub name: &'static str,
    /// Each with its type.
    pub columns: &'static [&'static str],
    key: Option<&'static str>,
    /// The column that says to which warehouse a row belongs.
    warehouse: Option<&'static str>,
}

const TABLES: [&Table; 9] =
    [&ITEM, &WAREHOUSE, &STOCK, &DISTRICT, &CUSTOMER, &HISTORY, &ORDERS, &NEW_ORDER, &ORDER_LINE];

/// The names of all tables, separated by commas.
pub fn table_names() -> String {
    TABLES.map(|table| table.name).join(", ")
}

pub const ITEM: Table = Table {
    name: "item",
    columns: &[
        "i_id int",
        "i_im_id int",
        "i_name varchar(24)",
        "i_price numeric(5, 2)",
        "i_data varchar(50)",
    ],
    key: Some("i_id"),
    warehouse: None,
};

pub const WAREHOUSE: Table = Table {
    name: "warehouse",
    columns: &[
        "w_id int",
        "w_name varchar(10)",
        "w_street_1 varchar(20)",
        "w_street_2 varchar(20)",
        "w_city varchar(20)",
        "w_state char(2)",
        "w_zip char(9)",
        "w_tax numeric(4, 4)",
        "w_ytd numeric(12, 2)",
    ],
    key: Some("w_id"),
    warehouse: Some("w_id"),
};

pub const STOCK: Table = Table {
    name: "stock",
    columns: &[
        "s_w_id int",
        "s_i_id int",
        "s_quantity int",
        "s_dist_01 char(24)",
        "s_dist_02 char(24)",
        "s_dist_03 char(24)",
        "s_dist_04 char(24)",
        "s_dist_05 char(24)",
        "s_dist_06 char(24)",
        "s_dist_07 char(24)",
        "s_dist_08 char(24)",
        "s_dist_09 char(24)",
        "s_dist_10 char(24)",
        "s_ytd int",
        "s_order_cnt int",
        "s_remote_cnt int",
        "s_data varchar(50)",
    ],
    key: Some("s_w_id, s_i_id"),
    warehouse: Some("s_w_id"),
};

pub const DISTRICT: Table = Table {
    name: "district",
    columns: &[
        "d_w_id int",
        "d_id int",
        "d_name varchar(10)",
        "d_street_1 varchar(20)",
        "d_street_2 varchar(20)",
        "d_city varchar(20)",
        "d_state char(2)",
        "d_zip char(9)",
        "d_tax numeric(4, 4)",
        "d_ytd numeric(12, 2)",
        "d_next_o_id int",
    ],
    key: Some("d_w_id, d_id"),
    warehouse: Some("d_w_id"),
};

pub const CUSTOMER: Table = Table {
    name: "customer",
    columns: &[
        "c_w_id int",
        "c_d_id int",
        "c_id int",
        "c_first varchar(16)",
        "c_middle char(2)",
        "c_last varchar(16)",
        "c_street_1 varchar(20)",
        "c_street_2 varchar(20)",
        "c_city varchar(20)",
        "c_state char(2)",
        "c_zip char(9)",
        "c_phone char(16)",
        "c_since timestamp",
        "c_credit char(2)",
        "c_credit_lim numeric(12, 2)",
        "c_discount numeric(4, 4)",
        "c_balance numeric(12, 2)",
        "c_ytd_payment numeric(12, 2)",
        "c_payment_cnt int",
        "c_delivery_cnt int",
        "c_data varchar(500)",
    ],
    key: Some("c_w_id, c_d_id, c_id"),
    warehouse: Some("c_w_id"),
};

pub const HISTORY: Table = Table {
    name: "history",
    columns: &[
        "h_c_w_id int",
        "h_c_d_id int",
        "h_c_id int",
        "h_w_id int",
        "h_d_id int",
        "h_date timestamp",
        "h_amount numeric(6, 2)",
        "h_data varchar(24)",
    ],
    key: None,
    warehouse: Some("h_w_id"),
};

pub const ORDERS: Table = Table {
    name: "orders",
    columns: &[
        "o_w_id int",
        "o_d_id int",
        "o_id int",
        "o_c_id int",
        "o_entry_d timestamp",
        "o_carrier_id int",
        "o_ol_cnt int",
        "o_all_local int",
    ],
    key: Some("o_w_id, o_d_id, o_id"),
    warehouse: Some("o_w_id"),
};

pub const NEW_ORDER: Table = Table {
    name: "new_order",
    columns: &["no_w_id int", "no_d_id int", "no_o_id int"],
    key: Some("no_w_id, no_d_id, no_o_id"),
    warehouse: Some("no_w_id"),
};

pub const ORDER_LINE: Table = Table {
    name: "order_line",
    columns: &[
        "ol_w_id int",
        "ol_d_id int",
        "ol_o_id int",
        "ol_number int",
        "ol_i_id int",
        "ol_supply_w_id int",
        "ol_delivery_d timestamp",
        "ol_quantity int",
        "ol_amount numeric(6, 2)",
        "ol_dist_info char(24)",
    ],
    key: Some("ol_w_id, ol_d_id, ol_o_id, ol_number"),
    warehouse: Some("ol_w_id"),
};
