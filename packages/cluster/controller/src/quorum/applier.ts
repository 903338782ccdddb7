import { assert, type Entry, type IoError, LIMITS } from '@millrace/base'
import type { VoterSet, VotersCodec } from '@millrace/raft'
import type { MemberLog } from './member-log.ts'
import { voterSetOf, type Snapshot } from './snapshot-format.ts'

export interface ApplierHooks {
  committed(index: number, term: number, payload: Uint8Array): void
  /** Called after each group of entries. */
  progressed(): void
  failed(error: IoError): void
}

/** Passes committed entries to the state machine in order, each once, from memory or from disk. */
export class Applier {
  readonly #log: MemberLog
  readonly #codec: VotersCodec
  readonly #hooks: ApplierHooks
  #reading = false
  #commitIndex: number
  index: number
  term: number
  /** The voter set at `index`. */
  voterSet: VoterSet
  /** The payload bytes since the last snapshot. */
  bytesSinceSnapshot = 0

  constructor(log: MemberLog, codec: VotersCodec, snapshot: Snapshot | null, hooks: ApplierHooks) {
    this.#log = log
    this.#codec = codec
    this.#hooks = hooks
    this.index = snapshot?.index ?? 0
    this.term = snapshot?.term ?? 0
    this.voterSet = voterSetOf(snapshot)
    this.#commitIndex = this.index
  }

  commitTo(commitIndex: number): void {
    if (commitIndex <= this.#commitIndex) return
    this.#commitIndex = commitIndex
    this.#applyNext()
  }

  /** A snapshot has replaced the applied state. */
  restored(snapshot: Snapshot): void {
    assert(snapshot.index > this.index, 'a snapshot must be newer than the applied state')
    this.index = snapshot.index
    this.term = snapshot.term
    this.voterSet = voterSetOf(snapshot)
    this.#commitIndex = Math.max(this.#commitIndex, snapshot.index)
    this.bytesSinceSnapshot = 0
  }

  #applyNext(): void {
    while (!this.#reading && this.index < this.#commitIndex) {
      const entries = this.#log.recent(this.index + 1, this.#commitIndex, LIMITS.raftReadBytes)
      if (entries === null) {
        this.#readNext()
        return
      }
      this.#apply(entries)
    }
  }

  #readNext(): void {
    this.#reading = true
    this.#log.read(this.index + 1, this.#commitIndex, LIMITS.raftReadBytes, (error, entries) => {
      this.#reading = false
      if (error !== null) return this.#hooks.failed(error)
      // A snapshot may have replaced the state in the meantime; then these entries are out of date.
      if (entries[0]?.index === this.index + 1) this.#apply(entries)
      this.#applyNext()
    })
  }

  #apply(entries: readonly Entry[]): void {
    for (const { index, term, kind, payload } of entries) {
      this.index = index
      this.term = term
      this.bytesSinceSnapshot += payload.length
      if (kind === 'voters') this.voterSet = this.#codec.decode(payload)
      if (kind === 'data') this.#hooks.committed(index, term, payload)
    }
    this.#log.forget(this.index)
    this.#hooks.progressed()
  }
}
