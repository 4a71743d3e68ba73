//! A query as text, in the binary format of the wire, and packed.
//!
//! Both forms of bytes have an operator before its right side, and that before the left one. Packed bytes compare as PostgreSQL
//! compares queries, and then by weights and prefixes, which PostgreSQL ignores:
//!
//! ```text
//! nodes u32, bytes of lexemes u32
//! operator     0, !code, right side, left side, and of a phrase !distance u16
//! operand      1, its checksum u32 in descending order, lexeme, 0
//! then for each operand one byte with its weights, and bit 4 for a prefix
//! ```

use super::tree::{Node, Operand, Operator, Query, Tree, check_depth};
use crate::checksum::checksum;
use crate::error::{Error, Result};
use crate::scanner::write_quoted;
use crate::vector::{LEXEME_BYTES_MAX, Weight};
use crate::wire::{Reader, put_terminated};
use std::fmt::Write;

pub(super) const NOT: u8 = 1;
const AND: u8 = 2;
const OR: u8 = 3;
const PHRASE: u8 = 4;
const SENT_OPERAND: u8 = 1;
const SENT_OPERATOR: u8 = 2;
const WEIGHT_BITS: u8 = 0x0F;
const PREFIX_BIT: u8 = 0x10;
const NOT_PRECEDENCE: u8 = 4;

const MALFORMED: Error = Error::Malformed("malformed tsquery");

impl Operator {
    pub(super) fn code(self) -> u8 {
        match self {
            Operator::And => AND,
            Operator::Or => OR,
            Operator::Phrase(_) => PHRASE,
        }
    }

    /// The distance of a phrase comes from `distance`.
    fn of_code(code: u8, distance: impl FnOnce() -> Result<u16>) -> Result<Operator> {
        match code {
            AND => Ok(Operator::And),
            OR => Ok(Operator::Or),
            PHRASE => Operator::phrase(distance()?.into()),
            _ => Err(MALFORMED),
        }
    }
}

impl Operand {
    /// Operands are ordered by this, and then by their lexemes.
    pub(super) fn rank(&self) -> u32 {
        checksum(self.lexeme.as_bytes()) ^ 0x7FFF_FFFF
    }
}

impl Query {
    pub fn write(&self, out: &mut String) {
        self.root().into_iter().for_each(|root| write(out, root, 0));
    }

    pub fn send(&self, out: &mut Vec<u8>) {
        out.extend((self.node_count() as u32).to_be_bytes());
        self.root().into_iter().for_each(|root| send(out, root));
    }

    /// # Errors
    /// `Malformed`, `TooLarge`, `InvalidParameter`.
    pub fn receive(bytes: &[u8]) -> Result<Query> {
        let mut reader = Reader(bytes);
        let count = reader.u32()? as usize;
        let query = Query((count > 0).then(|| receive(&mut reader, 1)).transpose()?);
        reader.finish()?;
        if query.node_count() == count { Ok(query) } else { Err(MALFORMED) }
    }

    pub fn pack(&self) -> Vec<u8> {
        let Some(tree) = &self.0 else { return vec![0; 8] };
        let mut out = [tree.nodes as u32, tree.bytes as u32].map(u32::to_be_bytes).concat();
        pack(&mut out, &tree.root);
        let modifiers = |operand: &Operand| operand.weights | if operand.is_prefix { PREFIX_BIT } else { 0 };
        out.extend(self.operands().into_iter().rev().map(modifiers));
        out
    }

    /// Bytes that compare as PostgreSQL compares queries, which ignores weights and prefixes.
    pub fn sort_key(&self) -> Vec<u8> {
        let mut key = self.pack();
        key.truncate(key.len() - self.operands().len());
        key
    }

    /// # Errors
    /// The bytes are not those of `pack`.
    pub fn unpack(bytes: &[u8]) -> Result<Query> {
        let mut reader = Reader(bytes);
        let (count, _) = (reader.u32()?, reader.u32()?);
        let query = Query((count > 0).then(|| unpack(&mut reader, 1)).transpose()?);
        reader.finish().map(|()| query)
    }
}

/// `around`: the precedence below which the node needs parentheses.
fn write(out: &mut String, node: &Node, around: u8) {
    match node {
        Node::Operand(operand) => {
            write_quoted(out, &operand.lexeme);
            out.extend((operand.is_prefix || operand.weights != 0).then_some(':'));
            out.extend(operand.is_prefix.then_some('*'));
            let named = Weight::ALL.into_iter().rev().filter(|weight| operand.weights & weight.bit() != 0);
            out.extend(named.map(Weight::letter));
        }
        Node::Not(inner) => {
            out.push('!');
            write(out, inner, NOT_PRECEDENCE);
        }
        Node::Pair(operator, sides) => {
            let own = operator.precedence();
            out.extend((own < around).then_some("( "));
            write(out, &sides[0], own);
            match operator {
                Operator::And => out.push_str(" & "),
                Operator::Or => out.push_str(" | "),
                Operator::Phrase(1) => out.push_str(" <-> "),
                Operator::Phrase(distance) => _ = write!(out, " <{distance}> "),
            }
            write(out, &sides[1], own + u8::from(matches!(operator, Operator::Phrase(_))));
            out.extend((own < around).then_some(" )"));
        }
    }
}

fn send(out: &mut Vec<u8>, node: &Node) {
    match node {
        Node::Operand(operand) => {
            out.extend([SENT_OPERAND, operand.weights, u8::from(operand.is_prefix)]);
            put_terminated(out, operand.lexeme.as_bytes());
        }
        Node::Not(inner) => {
            out.extend([SENT_OPERATOR, NOT]);
            send(out, inner);
        }
        Node::Pair(operator, sides) => {
            out.extend([SENT_OPERATOR, operator.code()]);
            if let Operator::Phrase(distance) = operator {
                out.extend(distance.to_be_bytes());
            }
            sides.iter().rev().for_each(|side| send(out, side));
        }
    }
}

fn receive(reader: &mut Reader<'_>, depth: usize) -> Result<Tree> {
    check_depth(depth)?;
    match [reader.u8()?, reader.u8()?] {
        [SENT_OPERAND, weights @ 0..=WEIGHT_BITS] => {
            let (is_prefix, lexeme) = (reader.u8()? != 0, reader.text()?);
            let operand = Tree::operand(Operand { lexeme: lexeme.to_owned(), is_prefix, weights });
            if (1..=LEXEME_BYTES_MAX).contains(&lexeme.len()) { Ok(operand) } else { Err(MALFORMED) }
        }
        [SENT_OPERATOR, NOT] => receive(reader, depth + 1)?.negated(),
        [SENT_OPERATOR, code] => {
            let operator = Operator::of_code(code, || reader.u16())?;
            let right = receive(reader, depth + 1)?;
            Tree::pair(operator, receive(reader, depth + 1)?, right)
        }
        _ => Err(MALFORMED),
    }
}

fn pack(out: &mut Vec<u8>, node: &Node) {
    match node {
        Node::Operand(operand) => {
            out.push(1);
            out.extend(operand.rank().to_be_bytes());
            put_terminated(out, operand.lexeme.as_bytes());
        }
        Node::Not(inner) => {
            out.extend([0, !NOT]);
            pack(out, inner);
        }
        Node::Pair(operator, sides) => {
            out.extend([0, !operator.code()]);
            sides.iter().rev().for_each(|side| pack(out, side));
            if let Operator::Phrase(distance) = operator {
                out.extend((!distance).to_be_bytes());
            }
        }
    }
}

/// Each operand takes its byte of weights from the end.
fn unpack(reader: &mut Reader<'_>, depth: usize) -> Result<Tree> {
    check_depth(depth)?;
    if reader.u8()? == 1 {
        let (_, lexeme) = (reader.u32()?, reader.text()?.to_owned());
        let last = *reader.0.split_off_last().ok_or(MALFORMED)?;
        return Ok(Tree::operand(Operand {
            lexeme,
            is_prefix: last & PREFIX_BIT != 0,
            weights: last & WEIGHT_BITS,
        }));
    }

    let code = !reader.u8()?;
    let right = unpack(reader, depth + 1)?;
    if code == NOT {
        return right.negated();
    }
    let left = unpack(reader, depth + 1)?;
    Tree::pair(Operator::of_code(code, || reader.u16().map(|distance| !distance))?, left, right)
}
