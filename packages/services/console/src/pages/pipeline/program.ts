/** A program that writes or reads topics: a connector, a stream application, or a group of consumers or a producer (`readers`). */
export interface Program {
  readonly id: string
  readonly name: string
  readonly kind: 'source' | 'sink' | 'application' | 'readers'
  /** The worst of its tasks. */
  readonly tone: 'err' | 'warn' | ''
  /** How its tasks are, in a few words. */
  readonly tasks: string
  /** What it is: `PostgreSQL`, `stream`, `program`. */
  readonly about: string
  readonly address: string
  readonly reads: readonly string[]
  readonly writes: readonly string[]
  readonly behindMs: number | null
}
