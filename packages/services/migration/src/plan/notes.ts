/** What an operator should know before a migration. */
export interface PlanNote {
  /** `blocks`: this topic, or the whole migration, will not work. `attend`: it will work, but needs attention. */
  readonly kind: 'blocks' | 'attend'
  readonly message: string
  readonly fix: string | null
  /** The full list of affected names, if the message has room for only some. */
  readonly names?: readonly string[]
}

const MAX_NAMED = 5

export function blockingNote(message: string, fix: string | null = null): PlanNote {
  return { kind: 'blocks', message, fix }
}

export function attentionNote(message: string, fix: string | null = null): PlanNote {
  return { kind: 'attend', message, fix }
}

/** Returns a note that lists these names, or no note if the list is empty. */
export function noteForNames(names: readonly string[], note: (list: string) => PlanNote): readonly PlanNote[] {
  if (names.length === 0) return []
  const more = names.length - MAX_NAMED
  if (more <= 0) return [note(names.join(', '))]
  return [{ ...note(`${names.slice(0, MAX_NAMED).join(', ')} and ${more} more (see --json)`), names }]
}
