/** What an operator should know before a migration. */
export interface PlanNote {
  /** `blockingNote`: this topic, or the whole migration, will not work. `attentionNote`: it works, but needs attention. */
  readonly kind: 'blocks' | 'attend'
  readonly message: string
  readonly fix: string | null
  /** Everything that the note is about, if the message has no room for all of it. */
  readonly names?: readonly string[]
}

const MAX_NAMED = 5

export function blockingNote(message: string, fix: string | null = null): PlanNote {
  return { kind: 'blocks', message, fix }
}

export function attentionNote(message: string, fix: string | null = null): PlanNote {
  return { kind: 'attend', message, fix }
}

/** A note whose message lists these names; none if there are no names. */
export function noteForNames(names: readonly string[], note: (list: string) => PlanNote): readonly PlanNote[] {
  if (names.length === 0) return []
  const more = names.length - MAX_NAMED
  if (more <= 0) return [note(names.join(', '))]
  return [{ ...note(`${names.slice(0, MAX_NAMED).join(', ')} and ${more} more (see --json)`), names }]
}
