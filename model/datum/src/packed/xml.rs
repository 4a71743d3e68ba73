//! The type `xml` (manual 8.13): well-formed text, which is held as it was written.
//!
//! `xmlparser` finds the tokens, and this file checks what spans several: nesting, repeated attributes and references. No entity is ever
//! expanded or fetched, so the replacement text of an entity is not checked.
//!
//! Source: Extensible Markup Language 1.0, fifth edition.

use crate::function::{EvalFn, Function};
use crate::functions::n;
use crate::{Datum, DatumError, EvalContext, Release, TypeId as T};
use std::collections::BTreeSet;
use xmlparser::{ElementEnd, Reference, Stream, Token, Tokenizer};

/// What a value must be, as the setting `xmloption` names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum XmlForm {
    /// One element, with an optional prolog.
    Document,
    /// A document, or whatever may stand within an element.
    Content,
}

impl XmlForm {
    pub fn name(self) -> &'static str {
        match self {
            XmlForm::Document => "document",
            XmlForm::Content => "content",
        }
    }

    /// Whether a text is well-formed as such a value.
    pub fn admits(self, text: &str) -> bool {
        check(text, self).is_ok()
    }
}

/// The cast to strings keeps the declaration, which output may leave out.
pub(crate) const XML_TO_TEXT: EvalFn = |_, args| match args {
    [Datum::Packed(T::XML, bytes)] => Ok(Datum::text(String::from_utf8_lossy(bytes))),
    _ => Err(DatumError::Internal("the argument is not xml".into())),
};

/// The cast from strings.
pub(crate) const TEXT_TO_XML: EvalFn = |ctx, args| parse(crate::functions::args::get(args, 0)?, ctx);

/// Reads a value in the form that the session's `xmloption` asks for. Without a session it is content.
pub(crate) fn parse(text: &str, ctx: &EvalContext) -> Result<Datum, DatumError> {
    let option = ctx.session.as_ref().and_then(|session| session.setting("xmloption"));
    let form = if option.as_deref() == Some("document") { XmlForm::Document } else { XmlForm::Content };

    check(text, form).map_err(|why| DatumError::InvalidXml { form, why })?;
    Ok(Datum::Packed(T::XML, text.as_bytes().into()))
}

/// Prints a value. The declaration loses its encoding, which no longer holds, and is left out if it says nothing else.
pub(crate) fn write(out: &mut String, bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (declaration, rest) = split_declaration(&text).unwrap_or((None, &*text));

    match declaration.filter(Declaration::is_informative) {
        Some(declaration) => out.extend([declaration.text().as_str(), rest]),
        None => out.push_str(rest.strip_prefix('\n').unwrap_or(rest)),
    }
}

pub(crate) static FUNCTIONS: &[Function] = &[
    n(2900, "xmlconcat2", &[T::XML, T::XML], T::XML, concatenate).since(Release::V0_10),
    crate::functions::f(3813, "xmltext", &[T::TEXT], T::XML, text_node).since(Release::V0_10),
];

fn text_node(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    const ESCAPES: [(char, &str); 5] =
        [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;"), ('\r', "&#13;")];
    let text: &str = crate::functions::args::get(args, 0)?;
    let escaped = ESCAPES.iter().fold(text.to_owned(), |text, (plain, entity)| text.replace(*plain, entity));
    Ok(Datum::Packed(T::XML, escaped.as_bytes().into()))
}

/// Concatenates two values, and skips a NULL. The result declares a version or `standalone` only if both values do.
fn concatenate(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let [Datum::Packed(_, left), Datum::Packed(_, right)] = args else {
        return Ok(args.iter().find(|arg| !arg.is_null()).cloned().unwrap_or(Datum::Null));
    };
    crate::budget::reserve_value(left.len() + right.len())?;
    let (left, right) = (String::from_utf8_lossy(left), String::from_utf8_lossy(right));
    let (first, left) = split_declaration(&left).unwrap_or((None, &*left));
    let (second, right) = split_declaration(&right).unwrap_or((None, &*right));

    let common = first.zip(second).map(|(first, second)| Declaration {
        standalone: first.standalone.zip(second.standalone).map(|(first, second)| first && second),
        version: if first.version == second.version { first.version } else { "1.0".to_owned() },
    });
    let mut text = common.filter(Declaration::is_informative).map(|own| own.text()).unwrap_or_default();
    text.extend([left, right]);
    Ok(Datum::Packed(T::XML, text.as_bytes().into()))
}

struct Declaration {
    version: String,
    standalone: Option<bool>,
}

impl Declaration {
    /// Whether it differs from what a value without a declaration implies.
    fn is_informative(&self) -> bool {
        self.version != "1.0" || self.standalone.is_some()
    }

    fn text(&self) -> String {
        let standalone = match self.standalone {
            Some(true) => " standalone=\"yes\"",
            Some(false) => " standalone=\"no\"",
            None => "",
        };
        format!("<?xml version=\"{}\"{standalone}?>", self.version)
    }
}

/// The `<?xml ...?>` in front, if there is one, and the text behind it.
fn split_declaration(text: &str) -> Result<(Option<Declaration>, &str), String> {
    let Some(inside) = text.strip_prefix("<?xml").and_then(|rest| rest.strip_prefix([' ', '\t', '\r', '\n']))
    else {
        return Ok((None, text));
    };
    let (attributes, rest) = inside.split_once("?>").ok_or("the XML declaration does not end")?;

    // The tokenizer knows a declaration only by a space.
    let spaced = format!("<?xml {attributes}?>");
    let token = Tokenizer::from(spaced.as_str()).next();
    match token {
        Some(Ok(Token::Declaration { version, standalone, .. })) => {
            Ok((Some(Declaration { version: version.as_str().to_owned(), standalone }), rest))
        }
        _ => Err("the XML declaration is malformed".to_owned()),
    }
}

/// # Errors
/// Why the text is not well-formed.
fn check(text: &str, form: XmlForm) -> Result<(), String> {
    let (_, body) = split_declaration(text.strip_prefix('\u{feff}').unwrap_or(text))?;
    let is_document = form == XmlForm::Document || has_document_type(body);
    let tokens =
        if is_document { Tokenizer::from(body) } else { Tokenizer::from_fragment(body, 0..body.len()) };

    let mut checker = Checker::default();
    for token in tokens {
        crate::budget::poll().map_err(|error| error.to_string())?;
        checker.take(token.map_err(|error| error.to_string())?)?;
    }

    match checker.open.last() {
        Some(name) => Err(format!("element \"{name}\" is not closed")),
        None if is_document && !checker.has_element => Err("a document must have an element".to_owned()),
        None => Ok(()),
    }
}

fn has_document_type(body: &str) -> bool {
    let mut tokens = Tokenizer::from(body).map_while(Result::ok);
    let first =
        tokens.find(|token| !matches!(token, Token::Comment { .. } | Token::ProcessingInstruction { .. }));
    matches!(first, Some(Token::DtdStart { .. } | Token::EmptyDtd { .. }))
}

/// What the tokens so far demand of those that follow.
#[derive(Default)]
struct Checker<'a> {
    /// The names of the elements that are not closed yet.
    open: Vec<&'a str>,
    has_element: bool,
    /// Prefixes and names of the attributes in the last start tag.
    attributes: BTreeSet<(&'a str, &'a str)>,
    entities: BTreeSet<&'a str>,
    /// Such a type may declare any entity.
    has_external_type: bool,
}

impl<'a> Checker<'a> {
    fn take(&mut self, token: Token<'a>) -> Result<(), String> {
        const LATE_DECLARATION: &str = "an XML declaration is allowed only at the start";
        match token {
            Token::ElementStart { span, .. } => {
                self.open.push(span.as_str().trim_start_matches('<'));
                self.has_element = true;
                self.attributes.clear();
            }
            Token::Attribute { prefix, local, value, .. } => {
                if !self.attributes.insert((prefix.as_str(), local.as_str())) {
                    return Err(format!("attribute \"{}\" is repeated", local.as_str()));
                }
                self.check_references(value.as_str())?;
            }
            Token::ElementEnd { end: ElementEnd::Empty, .. } => {
                self.open.pop();
            }
            Token::ElementEnd { end: ElementEnd::Close(..), span } => self.close(span.as_str())?,
            Token::Text { text } => self.check_references(text.as_str())?,
            Token::DtdStart { external_id, .. } | Token::EmptyDtd { external_id, .. } => {
                self.has_external_type = external_id.is_some();
            }
            Token::EntityDeclaration { name, .. } => {
                self.entities.insert(name.as_str());
            }
            Token::Declaration { .. } => return Err(LATE_DECLARATION.to_owned()),
            Token::ProcessingInstruction { target, .. } if target.as_str().eq_ignore_ascii_case("xml") => {
                return Err(LATE_DECLARATION.to_owned());
            }
            _ => {}
        }
        Ok(())
    }

    fn close(&mut self, tag: &str) -> Result<(), String> {
        let name = tag.trim_start_matches("</").trim_end_matches('>').trim_ascii_end();
        match self.open.pop() {
            Some(open) if open == name => Ok(()),
            Some(open) => Err(format!("element \"{open}\" is closed by the tag of \"{name}\"")),
            None => Err(format!("element \"{name}\" is closed, but was not opened")),
        }
    }

    fn check_references(&self, text: &str) -> Result<(), String> {
        for (at, _) in text.match_indices('&') {
            match Stream::from(&text[at..]).consume_reference() {
                Ok(Reference::Entity(name)) if !self.has_external_type && !self.entities.contains(name) => {
                    return Err(format!("entity \"{name}\" is not defined"));
                }
                Ok(_) => {}
                Err(_) => return Err("an & begins no valid reference; write it as &amp;".to_owned()),
            }
        }
        Ok(())
    }
}
