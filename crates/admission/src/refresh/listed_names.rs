//! The table of the names that a list of the cluster finds. If it is full, the namespace with the most names loses one.

use std::collections::HashMap;

use quorate_types::oci::image_name::ImageName;

use crate::used_images::ListedUse;

pub(crate) struct ListedNames {
    pub(crate) uses: HashMap<ImageName, ListedUse>,
    max_names: usize,
    /// The position of each namespace in `own_counts`.
    positions: HashMap<String, usize>,
    /// For each namespace, the number of names that no other namespace has.
    own_counts: Vec<usize>,
}

impl ListedNames {
    pub(super) fn new(max_names: usize) -> Self {
        Self { uses: HashMap::new(), max_names, positions: HashMap::new(), own_counts: Vec::new() }
    }

    /// The entry of a name that an object in `namespace` has. `None` if that namespace has used up its share.
    pub(super) fn add(&mut self, namespace: &str, name: ImageName) -> Option<&mut ListedUse> {
        let position = self.find_position(namespace);
        if !self.uses.contains_key(&name) {
            if self.uses.len() >= self.max_names {
                self.remove_name_of_larger_namespace(position)?;
            }
            *self.own_counts.get_mut(position)? += 1;
        }

        let new_use = || ListedUse { only_namespace: Some(position), ..ListedUse::default() };
        let listed = self.uses.entry(name).or_insert_with(new_use);
        if let Some(other) = listed.only_namespace.take_if(|only| *only != position) {
            *self.own_counts.get_mut(other)? -= 1;
        }
        Some(listed)
    }

    fn find_position(&mut self, namespace: &str) -> usize {
        if let Some(position) = self.positions.get(namespace) {
            return *position;
        }

        let position = self.own_counts.len();
        self.own_counts.push(0);
        self.positions.insert(namespace.to_owned(), position);
        position
    }

    /// `None` if no namespace has clearly more names than the namespace at `position`.
    fn remove_name_of_larger_namespace(&mut self, position: usize) -> Option<()> {
        let own_count = *self.own_counts.get(position)?;
        let (largest, count) = self.own_counts.iter_mut().enumerate().max_by_key(|(_, count)| **count)?;
        if *count <= own_count + 1 {
            return None;
        }

        self.uses.extract_if(|_, listed| listed.only_namespace == Some(largest)).next()?;
        *count -= 1;
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_that_fills_the_table_displaces_no_name_of_another() {
        let mut names = ListedNames::new(10);
        let name = |text: &str| format!("r.test/app:{text}").parse::<ImageName>().unwrap();
        let mut add = |namespace: &str, text: &str| names.add(namespace, name(text)).is_some();

        assert!(add("hostile", "shared") && add("shop", "shared"));
        assert_eq!((0..100).filter(|number| add("hostile", &format!("a{number}"))).count(), 9);
        assert_eq!((0..100).filter(|number| add("shop", &format!("b{number}"))).count(), 4);
        assert!(!add("hostile", "later"));

        assert_eq!(names.uses.len(), 10);
        assert!(["shared", "b0", "b1", "b2", "b3"].iter().all(|text| names.uses.contains_key(&name(text))));
    }
}
