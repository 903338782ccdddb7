import { BUDGETS } from '@millrace/base'

/** What clients can make a registry keep in memory, and do for one request. Far above what is used in practice. */
export interface Limits {
  /** The total size of all schemas. */
  readonly characters: number
  readonly versions: number
  readonly versionsOfSubject: number
  /** Per request with a transitive level. */
  readonly comparedVersions: number
  readonly contexts: number
  /** Levels and modes of subjects and contexts. */
  readonly settings: number
  /** The size of one record: a schema with its references, metadata and rules. The default limit of brokers is a little more than a million. */
  readonly recordBytes: number
}

/** The overhead of a version, in addition to its text. */
const VERSION_BYTES = 512

export const DEFAULT_LIMITS: Limits = {
  get characters() {
    return BUDGETS.schemaCharacters
  },
  get versions() {
    return Math.min(1_000_000, Math.floor(BUDGETS.schemaCharacters / VERSION_BYTES))
  },
  versionsOfSubject: 10_000,
  comparedVersions: 1000,
  contexts: 10_000,
  settings: 100_000,
  recordBytes: 1_000_000,
}
