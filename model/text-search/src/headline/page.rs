//! A document as a headline sees it: all its tokens, of which some are hits of the query and some are shown.

use super::options::Options;
use crate::configuration::Configuration;
use crate::error::{Host, Result};
use crate::parser::{Kind, Token};
use crate::query::Query;
use crate::stretch::Stretch;
use crate::vector::Position;
use std::ops::Range;

/// A token. One for which several operands stand has an item for each.
#[derive(Clone, Copy)]
struct Item<'a> {
    token: Token<'a>,
    position: u32,
    operand: Option<usize>,
    is_repetition: bool,
    is_shown: bool,
}

pub(super) struct Page<'a> {
    items: Vec<Item<'a>>,
    /// The items that have an operand.
    hits: Vec<usize>,
    stretch: Stretch<'a>,
    pub options: &'a Options,
    pub host: &'a dyn Host,
}

impl<'a> Page<'a> {
    pub fn read(
        configuration: &Configuration,
        text: &'a str,
        query: &'a Query,
        options: &'a Options,
        host: &'a dyn Host,
    ) -> Result<Page<'a>> {
        let stretch = Stretch::new(query);
        let (operands, mut items, mut position) = (&stretch.operands, Vec::new(), 0);
        configuration.read(text, host, |reading| {
            position = (position + u32::from(reading.is_counted)).min(Position::LAST.into());
            let item =
                Item { token: reading.token, position, operand: None, is_repetition: false, is_shown: false };
            let Some(lexeme) = reading.lexeme else {
                items.push(item);
                return Ok(());
            };

            let mut own =
                operands.iter().enumerate().filter(|(_, operand)| operand.stands_for(lexeme.as_bytes()));
            items.push(Item { operand: own.next().map(|(number, _)| number), ..item });
            items.extend(own.map(|(number, _)| Item { operand: Some(number), is_repetition: true, ..item }));
            host.spend(operands.len())
        })?;

        let hits = (0..items.len()).filter(|at| items[*at].operand.is_some()).collect();
        Ok(Page { items, hits, stretch, options, host })
    }

    pub fn len(&self) -> usize {
        self.items.len()
    }

    /// 1 if the item counts as a word, else 0.
    pub fn words_at(&self, at: usize) -> usize {
        let kind = self.items[at].token.kind;
        usize::from(!matches!(kind, Kind::Blank | Kind::Tag) && !kind.is_repeated_in_parts())
    }

    pub fn is_hit(&self, at: usize) -> bool {
        self.items[at].operand.is_some() && !self.items[at].is_repetition
    }

    pub fn is_shown(&self, at: usize) -> bool {
        self.items[at].is_shown
    }

    /// Whether an excerpt reads badly if it begins or ends there.
    pub fn is_bad_end(&self, at: usize) -> bool {
        use Kind::{Decimal, Entity, Protocol, Scientific, Signed, Unsigned, Version};
        let Token { kind, text } = self.items[at].token;
        let is_weak = self.words_at(at) == 0
            || matches!(kind, Scientific | Version | Decimal | Signed | Unsigned | Protocol | Entity)
            || text.len() <= self.options.short_word_bytes;
        is_weak && !self.is_hit(at)
    }

    /// The first and the last item of the shortest stretch that matches, from each hit on. Very long ones are not looked for.
    pub fn covers(&mut self) -> Result<Vec<(usize, usize)>> {
        let items_max = self.options.words_max.saturating_mul(10).max(100);
        let items_max = items_max.saturating_mul(self.options.fragments_max.max(1));

        let mut covers = Vec::new();
        for (number, first) in self.hits.iter().enumerate() {
            self.stretch.clear();
            for last in self.hits[number..].iter().take_while(|last| *last - first < items_max) {
                let Item { operand, position, .. } = self.items[*last];
                operand.into_iter().for_each(|operand| self.stretch.add(operand, position));
                if self.stretch.matches(self.host)? {
                    covers.push((*first, *last));
                    break;
                }
            }
        }
        Ok(covers)
    }

    /// What is shown if nothing matches.
    pub fn beginning(&self) -> Range<usize> {
        let (mut end, mut words) = (0, 0);
        while end < self.len() && words < self.options.words_min {
            words += self.words_at(end);
            end += 1;
        }
        0..end
    }

    pub fn show(&mut self, range: Range<usize>) {
        self.items[range].iter_mut().for_each(|item| item.is_shown = !item.is_repetition);
    }

    /// The shown items, with the hits marked.
    pub fn text(&self) -> Result<String> {
        let Options { start, stop, delimiter, shows_all, .. } = self.options;
        let (mut out, mut has_begun, mut has_gap) = (String::new(), false, false);
        for item in self.items.iter().filter(|item| !item.is_repetition) {
            if !item.is_shown {
                has_gap = has_begun;
                continue;
            }

            let before = out.len();
            out.extend(has_gap.then_some(delimiter.as_str()));
            (has_begun, has_gap) = (true, false);
            match item.token.kind {
                Kind::Tag if !shows_all => out.push(' '),
                kind if kind.is_repeated_in_parts() => {}
                _ if item.operand.is_some() => out.extend([start.as_str(), item.token.text, stop.as_str()]),
                _ => out.push_str(item.token.text),
            }
            self.host.spend(out.len() - before)?;
        }
        Ok(out)
    }
}
