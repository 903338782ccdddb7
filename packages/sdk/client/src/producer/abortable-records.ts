import type { PendingRecord } from './batch.ts'

/**
 * Tracks the records that an abort signal can withdraw. It adds only one listener per signal, because applications
 * often use the same signal for many records.
 */
export class AbortableRecords {
  private readonly withdraw: (record: PendingRecord, signal: AbortSignal) => void
  private readonly bySignal = new Map<AbortSignal, Set<PendingRecord>>()

  constructor(withdraw: (record: PendingRecord, signal: AbortSignal) => void) {
    this.withdraw = withdraw
  }

  /** Withdraws the records when the signal is aborted before `ended` settles. */
  follow(signal: AbortSignal, records: readonly PendingRecord[], ended: Promise<unknown>): void {
    let followed = this.bySignal.get(signal)
    if (followed === undefined) {
      followed = new Set()
      this.bySignal.set(signal, followed)
      signal.addEventListener('abort', this.aborted)
    }
    for (const record of records) followed.add(record)
    const forget = (): void => this.forget(signal, records)
    ended.then(forget, forget)
  }

  private readonly aborted = ({ target }: Event): void => {
    const signal = target as AbortSignal
    for (const record of this.bySignal.get(signal) ?? []) this.withdraw(record, signal)
  }

  private forget(signal: AbortSignal, records: readonly PendingRecord[]): void {
    const followed = this.bySignal.get(signal)
    for (const record of records) followed?.delete(record)
    if (followed?.size !== 0) return
    this.bySignal.delete(signal)
    signal.removeEventListener('abort', this.aborted)
  }
}
