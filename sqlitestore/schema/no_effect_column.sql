-- Format 6. no_effect is 1 if an operator has recorded the provider's confirmation that the call had no effect.
ALTER TABLE pawl_operations ADD COLUMN no_effect INTEGER NOT NULL DEFAULT 0;
