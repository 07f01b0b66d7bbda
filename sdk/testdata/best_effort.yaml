kinds:
  both: { best_effort: true, pause_after: 5 }
  server: { best_effort: true, pause_after: 5 }
  action: {}
