-- The kinds that require approval. An instance without the approval tables substitutes an empty array, which is
-- safe because the first approval rule locks that instance out.
ARRAY(SELECT k.kind FROM pawl.guarded_kinds AS k ORDER BY k.kind)
