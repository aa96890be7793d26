//! Topic exchanges. Their binding keys are patterns of words separated by dots: `*` stands for one word, `#` for any
//! number of words.
//!
//! The patterns are kept as a trie, in which [`matching`] visits each node at most once for a key. `#.#` means `#`, and
//! is kept as `#`.

mod matching;
mod places;

use types::ShortStr;

pub(crate) use self::matching::Scratch;
use crate::{
    children::Children,
    targets::{Target, Targets},
};

/// The node where every pattern starts, before its first word.
const ROOT: u32 = 0;

#[derive(Clone, Debug)]
pub(crate) struct Topic {
    nodes: Nodes,
    /// Unused places in `nodes`.
    free: Vec<u32>,
}

/// The nodes by number, in pages: doubling one vector of millions would hold up the thread that applies a binding.
#[derive(Clone, Debug)]
struct Nodes(Vec<Vec<Node>>);

const PAGE_NODES: usize = 4096;

impl Nodes {
    fn len(&self) -> usize {
        (self.0.len() - 1) * PAGE_NODES + self.0.last().map_or(0, Vec::len)
    }

    fn push(&mut self, node: Node) {
        match self.0.last_mut().filter(|page| page.len() < PAGE_NODES) {
            Some(page) => page.push(node),
            None => self.0.push(vec![node]),
        }
    }
}

#[derive(Clone, Debug, Default)]
struct Node {
    words: Children,
    star: Option<u32>,
    /// The node behind a `#`.
    hash: Option<u32>,
    targets: Targets,
}

impl Default for Topic {
    fn default() -> Self {
        Topic { nodes: Nodes(vec![vec![Node::default()]]), free: Vec::new() }
    }
}

impl Topic {
    pub(crate) fn bind(&mut self, pattern: &ShortStr, target: &Target) {
        let mut node = ROOT;
        for step in steps(pattern) {
            node = match self.follow(node, &step) {
                Some(next) => next,
                None => self.grow(node, &step),
            };
        }
        self.at_mut(node).targets.add(target);
    }

    pub(crate) fn unbind(&mut self, pattern: &ShortStr, target: &Target) -> bool {
        let mut path = vec![(ROOT, None)];
        let mut node = ROOT;
        for step in steps(pattern) {
            let Some(next) = self.follow(node, &step) else { return false };
            path.push((next, Some(step)));
            node = next;
        }
        let was_there = self.at_mut(node).targets.remove(target);
        self.prune(path);
        was_there
    }

    /// Removes all bindings that lead to `target`.
    pub(crate) fn forget(&mut self, target: &Target) {
        let mut paths = Vec::new();
        self.paths_to(target, &mut vec![(ROOT, None)], &mut paths);
        for path in paths {
            let (node, _) = path.last().expect("a path begins at the root");
            self.at_mut(*node).targets.forget(target);
            self.prune(path);
        }
    }

    /// The destinations of all bindings, one for each binding.
    pub(crate) fn targets(&self) -> impl Iterator<Item = Target> {
        // Unused nodes have none.
        self.nodes.0.iter().flatten().flat_map(|node| node.targets.iter())
    }

    /// Collects the paths to all nodes below the end of `path` that have this destination. Recurses as deep as the
    /// longest pattern has words.
    fn paths_to(&self, target: &Target, path: &mut Path, paths: &mut Vec<Path>) {
        let (id, _) = path.last().expect("a path begins at the root");
        let node = self.at(*id);
        if node.targets.contains(target) {
            paths.push(path.clone());
        }
        let words = node.words.iter().map(|(word, next)| (next, Step::Word(word.clone())));
        let wildcards = [(node.star, Step::Star), (node.hash, Step::Hash)];
        let wildcards = wildcards.into_iter().filter_map(|(next, step)| next.map(|next| (next, step)));
        for (next, step) in words.chain(wildcards) {
            path.push((next, Some(step)));
            self.paths_to(target, path, paths);
            path.pop();
        }
    }

    fn follow(&self, from: u32, step: &Step) -> Option<u32> {
        let node = self.at(from);
        match step {
            Step::Word(word) => node.words.get(word.as_bytes()),
            Step::Star => node.star,
            Step::Hash => node.hash,
        }
    }

    fn grow(&mut self, from: u32, step: &Step) -> u32 {
        let id = match self.free.pop() {
            Some(id) => id,
            None => {
                self.nodes.push(Node::default());
                u32::try_from(self.nodes.len() - 1).expect("bindings fit in memory, nodes in 32 bits")
            }
        };
        let parent = self.at_mut(from);
        match step {
            Step::Word(word) => parent.words.insert(word.compact(), id),
            Step::Star => parent.star = Some(id),
            Step::Hash => parent.hash = Some(id),
        }
        id
    }

    /// Removes the nodes at the end of the path that are not needed any more.
    fn prune(&mut self, mut path: Path) {
        while let Some((id, Some(step))) = path.pop() {
            if !self.at(id).is_useless() {
                return;
            }
            *self.at_mut(id) = Node::default();
            self.free.push(id);
            let (parent, _) = path.last().expect("the root has no step");
            let parent = self.at_mut(*parent);
            match step {
                Step::Word(word) => parent.words.remove(word.as_bytes()),
                Step::Star => parent.star = None,
                Step::Hash => parent.hash = None,
            }
        }
        if self.at(ROOT).is_useless() {
            // The last binding is gone: free the unused nodes.
            *self.at_mut(ROOT) = Node::default();
            // Default nodes own no memory, and visiting millions to drop each would hold up this thread.
            for page in std::mem::take(self).nodes.0 {
                page.into_iter().for_each(std::mem::forget);
            }
        }
    }

    fn at(&self, id: u32) -> &Node {
        &self.nodes.0[index(id) / PAGE_NODES][index(id) % PAGE_NODES]
    }

    fn at_mut(&mut self, id: u32) -> &mut Node {
        &mut self.nodes.0[index(id) / PAGE_NODES][index(id) % PAGE_NODES]
    }
}

impl Node {
    fn leads_further(&self) -> bool {
        !self.words.is_empty() || self.star.is_some() || self.hash.is_some()
    }

    fn is_useless(&self) -> bool {
        self.targets.is_empty() && !self.leads_further()
    }
}

/// The nodes from the root to one of them, each with the step that leads to it.
type Path = Vec<(u32, Option<Step>)>;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    Word(ShortStr),
    Star,
    Hash,
}

/// Returns the steps of a pattern. Of several `#` in a row only the first counts.
fn steps(pattern: &ShortStr) -> impl Iterator<Item = Step> {
    let mut after_hash = false;
    words(pattern.as_bytes()).filter_map(move |word| {
        let step = match word {
            b"*" => Step::Star,
            b"#" => Step::Hash,
            word => Step::Word(
                ShortStr::from_bytes(pattern.bytes().slice_ref(word)).expect("a part is no longer than the whole"),
            ),
        };
        let repeated = after_hash && step == Step::Hash;
        after_hash = step == Step::Hash;
        (!repeated).then_some(step)
    })
}

/// The end of a [private key](is_private_key).
pub const PRIVATE_KEY_SUFFIX: &str = "~topic";

/// Returns whether a key is that of a temporary topic, which the broker has named. No wildcard matches it.
#[inline]
pub fn is_private_key(key: &[u8]) -> bool {
    key.starts_with(b"amq.gen-") && key.ends_with(PRIVATE_KEY_SUFFIX.as_bytes())
}

/// Returns the words of a key. The empty key has none.
pub(crate) fn words(key: &[u8]) -> impl Iterator<Item = &[u8]> {
    let some = (!key.is_empty()).then_some(key);
    some.into_iter().flat_map(|key| key.split(|byte| *byte == b'.'))
}

fn index(id: u32) -> usize {
    usize::try_from(id).expect("usize has at least 32 bits")
}

#[cfg(test)]
mod tests;
