/**
 * Anything that reads or writes topics: a connector, a streams application, a consumer group or a producer. Consumer
 * groups and producers both have the kind `readers`.
 */
export interface Program {
  readonly id: string
  readonly name: string
  readonly kind: 'source' | 'sink' | 'application' | 'readers'
  /** The severity of the program's worst task. */
  readonly tone: 'err' | 'warn' | ''
  /** A short summary of the task states. */
  readonly tasks: string
  /** A short type label, such as `PostgreSQL`, `stream` or `program`. */
  readonly about: string
  readonly address: string
  readonly reads: readonly string[]
  readonly writes: readonly string[]
  readonly behindMs: number | null
}
