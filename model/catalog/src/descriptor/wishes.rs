//! What a table or an index asks of the ranges that hold it.

#[derive(Clone, PartialEq, prost::Message)]
pub struct TableWishes {
    /// Columnar copies of each range of its primary index.
    #[prost(uint32, tag = "1")]
    pub columnar_replicas: u32,
    /// Of the cells that should have the voters of all its indexes; empty: of those without a class.
    #[prost(string, tag = "2")]
    pub cell_class: String,
    /// The voters of each range of its indexes; 0: as many as its domicile says.
    #[prost(uint32, tag = "3")]
    pub copies: u32,
}

/// Where the voters of an index should lie, and how many they should be.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct VoterWish {
    /// Empty: it asks for none.
    #[prost(string, tag = "1")]
    pub cell_class: String,
    /// 0: it asks for no number.
    #[prost(uint32, tag = "2")]
    pub copies: u32,
}

impl VoterWish {
    pub fn is_none(&self) -> bool {
        self.cell_class.is_empty() && self.copies == 0
    }

    /// What it leaves open is as in `general`.
    #[must_use]
    pub fn or(&self, general: &VoterWish) -> VoterWish {
        VoterWish {
            cell_class: if self.cell_class.is_empty() { &general.cell_class } else { &self.cell_class }
                .clone(),
            copies: if self.copies == 0 { general.copies } else { self.copies },
        }
    }
}
