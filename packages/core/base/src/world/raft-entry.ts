/** The kind of a Raft log entry. */
export type EntryKind = 'data' | 'noop' | 'voters'

/** An entry of the metadata log. The payload is opaque to Raft, unless the entry's kind is `voters`. */
export interface Entry {
  readonly index: number
  readonly term: number
  readonly kind: EntryKind
  readonly payload: Uint8Array
}

/** Identifies a voter by its node ID and log directory ID, so that a wiped node counts as a different voter. */
export interface VoterId {
  readonly id: number
  readonly directoryId: string
}

/** The state that must be on disk before Raft sends a message that depends on it. */
export interface HardState {
  readonly term: number
  readonly votedFor: VoterId | null
}
