import { BUDGETS } from '@millrace/base'

/** Limits on the registry's memory, and on its work per request. They are far above normal use. */
export interface Limits {
  /** The total size of all schemas. */
  readonly characters: number
  readonly versions: number
  readonly versionsOfSubject: number
  /** The most versions that one request compares under a transitive compatibility level. */
  readonly comparedVersions: number
  readonly contexts: number
  /** The maximum number of stored configs and modes, across subjects and contexts. */
  readonly settings: number
  /**
   * The maximum size of a record: a schema with its references, metadata and rules. Brokers accept just over a million
   * bytes by default.
   */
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
