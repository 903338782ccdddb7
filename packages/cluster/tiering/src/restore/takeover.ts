import { type Clock, MillraceError, type Uuid } from '@millrace/base'
import { claimKey, type Heartbeat, type Owner, ownerName } from '../ownership/owners.ts'
import type { Bucket } from './bucket.ts'

/** A lease can begin a third of its length after the last heartbeat. */
const SILENT_LEASES = 1.5
/** After a claim, only brokers that were in the middle of a check can write one more heartbeat. */
const MAX_LATE_HEARTBEATS = 10

export interface TakeoverParts {
  readonly bucket: Bucket
  readonly clock: Clock
  /** The token of the cluster that takes over. */
  readonly token: Uuid
  readonly progress: (text: string) => void
}

/** Moves the ownership of a bucket to a new cluster. */
export class Takeover {
  private readonly parts: TakeoverParts
  /** The heartbeats that were seen, and when the last new one appeared. */
  private readonly seen = new Set<string>()
  private changedUs = 0

  constructor(parts: TakeoverParts) {
    this.parts = parts
  }

  /** Rejects if another cluster still writes heartbeats. */
  async checkAbandoned(): Promise<void> {
    await this.checkNotOvertaken()
    if (await this.isSilent()) return
    throw new MillraceError('REQUEST_REFUSED', `The cluster that owns ${this.parts.bucket.url} is still running.`, {
      fix: 'Stop it first. With --force it loses the bucket, and the records that it has not uploaded are not restored.',
    })
  }

  /** Resolves when no other cluster begins a write or a removal any more. It can be repeated. */
  async claim(attempt: Uuid): Promise<Owner> {
    const { bucket, token } = this.parts
    await this.checkNotOvertaken()
    // A copy of a bucket may lack the claims, and this cluster's snapshots must still sort last.
    const saved = (await bucket.snapshots()).at(-1)?.owner
    const last = (await bucket.owners()).at(-1)
    const counter = Math.max(last?.counter ?? 0, saved?.counter ?? 0) + 1
    await bucket.put(claimKey(last?.token === token ? last : { counter, token }, attempt), new Uint8Array(0))
    for (let late = 0; late < MAX_LATE_HEARTBEATS; late++) {
      await this.confirm()
      if (!(await this.isSilent())) continue
      await this.checkNotOvertaken()
      return this.confirm()
    }
    throw this.contested()
  }

  /** Rejects unless this cluster is the current owner. */
  async confirm(): Promise<Owner> {
    const owner = (await this.parts.bucket.owners()).at(-1)
    if (owner?.token !== this.parts.token) throw this.contested()
    return owner
  }

  /** Rejects if another cluster was restored after this one's first claim. The heads of the earlier attempt are then outdated. */
  private async checkNotOvertaken(): Promise<void> {
    const { bucket, token } = this.parts
    const first = (await bucket.owners()).find((owner) => owner.token === token)
    if (first === undefined) return
    const other = (await bucket.snapshots()).findLast(({ owner }) => owner.token !== token)
    if (other === undefined || ownerName(other.owner) < ownerName(first)) return
    throw new MillraceError(
      'REQUEST_REFUSED',
      `Another cluster was restored from ${bucket.url} after this one claimed it.`,
      {
        fix: 'Use that cluster. If it is lost, start these nodes with empty disks and run the restore again.',
      },
    )
  }

  /** Waits until the leases of all other clusters have expired. False as soon as one of them writes a heartbeat. */
  private async isSilent(): Promise<boolean> {
    const { bucket, clock, token, progress } = this.parts
    for (let isFirst = true; ; isFirst = false) {
      const askedUs = clock.monotonicUs()
      const heartbeats = (await bucket.owners()).flatMap((owner) => (owner.token === token ? [] : owner.heartbeats))
      if (this.hasNew(heartbeats) && !isFirst) return false
      const silenceMs = heartbeats.reduce((longest, one) => Math.max(longest, SILENT_LEASES * one.leaseMs), 0)
      const leftMs = silenceMs - (askedUs - this.changedUs) / 1000
      if (silenceMs === 0 || leftMs <= 0) return true
      progress(`waiting ${Math.ceil(leftMs / 1000)} s for the lease of the previous cluster to expire`)
      await bucket.sleep(Math.min(leftMs, silenceMs / 20))
    }
  }

  private hasNew(heartbeats: readonly Heartbeat[]): boolean {
    const before = this.seen.size
    for (const { key } of heartbeats) this.seen.add(key)
    if (this.seen.size > before) this.changedUs = this.parts.clock.monotonicUs()
    return this.seen.size > before
  }

  private contested(): MillraceError {
    return new MillraceError('REQUEST_REFUSED', `Another cluster is also taking over ${this.parts.bucket.url}.`, {
      fix: 'Stop one of the two clusters, and run the restore again on the other.',
    })
  }
}
