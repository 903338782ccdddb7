import { type Clock, MillraceError, type Uuid } from '@millrace/base'
import { decodeHeartbeat, heartbeatKey, isHeartbeatKey, REMOVAL_LEASE_SHARE } from '../ownership/heartbeat.ts'
import { claimKey, type Owner, ownerName, OWNERS_PREFIX, ownersIn } from '../ownership/owners.ts'
import { listPoints } from '../points/reader.ts'
import type { Bucket } from './bucket.ts'

/**
 * How many lease periods must pass without a heartbeat before all leases are known to have expired. One period is not
 * enough, because a lease can begin up to a third of a period after the last heartbeat.
 */
const SILENT_LEASES = 1.5
/**
 * How many heartbeats from the old cluster a takeover tolerates after writing its claim. A few are expected, because
 * each broker that was in the middle of an ownership check can write one more.
 */
const MAX_LATE_HEARTBEATS = 10
/** The lease length to assume if a heartbeat is corrupt. */
const DEFAULT_LEASE_MS = 60_000

interface SeenHeartbeat {
  /** A value that changes with every heartbeat write. */
  readonly id: string
  readonly leaseMs: number
}

export interface TakeoverDeps {
  readonly bucket: Bucket
  readonly clock: Clock
  /** The token of the cluster that takes over. */
  readonly token: Uuid
  readonly progress: (text: string) => void
}

/** Moves the ownership of a bucket to a new cluster. */
export class Takeover {
  private readonly deps: TakeoverDeps
  /** The heartbeats that were seen, and when the last new one appeared. */
  private readonly seen = new Set<string>()
  private changedUs = 0

  constructor(deps: TakeoverDeps) {
    this.deps = deps
  }

  /** Rejects if another cluster still writes heartbeats. */
  async checkAbandoned(): Promise<void> {
    await this.checkNotOvertaken()
    if (await this.isSilent()) return
    throw new MillraceError('REQUEST_REFUSED', `The cluster that owns ${this.deps.bucket.url} is still running.`, {
      fix: 'Stop it first. With --force it loses the bucket, and the records that it has not uploaded are not restored.',
    })
  }

  /**
   * Claims the bucket, and resolves once no other cluster can start a write or removal. It is safe to call again.
   *
   * Writing the claim is not enough:
   * 1. A broker of the old cluster lists the owners, finds its own cluster, and so gets a lease.
   * 2. This cluster writes its claim, and adopts the manifest of a partition.
   * 3. Under its lease, the old broker replaces that manifest and removes it. The restored head now refers to a missing
   *    object.
   *
   * A lease needs a recent heartbeat, so all leases have expired once the heartbeats have stopped for `SILENT_LEASES`.
   */
  async claim(attempt: Uuid): Promise<Owner> {
    const { bucket, token } = this.deps
    await this.checkNotOvertaken()
    // Choose an owner counter above all counters in the bucket, so that this cluster's objects sort last. Check the
    // snapshots and restore points as well as the claims, because a copied bucket may lack the claims.
    const saved = (await bucket.snapshots()).at(-1)?.owner
    const last = (await bucket.owners()).at(-1)
    const counter =
      Math.max(last?.counter ?? 0, saved?.counter ?? 0, (await listPoints(bucket)).at(-1)?.owner.counter ?? 0) + 1
    await bucket.put(claimKey(last?.token === token ? last : { counter, token }, attempt), new Uint8Array(0))
    // Wait until the old cluster can no longer remove objects. If the store rejects its heartbeats, it appears to be
    // down, but its brokers may go on removing objects for this fraction of a lease.
    await bucket.sleep(REMOVAL_LEASE_SHARE * longestLeaseMs(await this.otherHeartbeats()))
    for (let late = 0; late < MAX_LATE_HEARTBEATS; late++) {
      await this.confirm()
      if (!(await this.isSilent())) continue
      await this.checkNotOvertaken()
      return this.confirm()
    }
    throw this.conflictError()
  }

  /** Rejects unless this cluster is the current owner. */
  async confirm(): Promise<Owner> {
    const owner = (await this.deps.bucket.owners()).at(-1)
    if (owner?.token !== this.deps.token) throw this.conflictError()
    return owner
  }

  /**
   * Rejects if another cluster was restored from the bucket after this cluster first claimed it. The tier heads that
   * this cluster adopted in its earlier attempt would then be outdated.
   */
  private async checkNotOvertaken(): Promise<void> {
    const { bucket, token } = this.deps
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

  /**
   * Waits until the leases of all other clusters have expired. Returns false as soon as one of them writes a heartbeat.
   */
  async isSilent(): Promise<boolean> {
    const { bucket, clock, progress } = this.deps
    for (let isFirst = true; ; isFirst = false) {
      const requestedUs = clock.monotonicUs()
      const heartbeats = await this.otherHeartbeats()
      if (this.hasNew(heartbeats) && !isFirst) return false
      const silenceMs = SILENT_LEASES * longestLeaseMs(heartbeats)
      const leftMs = silenceMs - (requestedUs - this.changedUs) / 1000
      if (silenceMs === 0 || leftMs <= 0) return true
      progress(`waiting ${Math.ceil(leftMs / 1000)} s for the lease of the previous cluster to expire`)
      await bucket.sleep(Math.min(leftMs, silenceMs / 20))
    }
  }

  private async otherHeartbeats(): Promise<readonly SeenHeartbeat[]> {
    const { bucket, token } = this.deps
    const { objects } = await bucket.list({ prefix: OWNERS_PREFIX })
    const legacy = ownersIn(objects).flatMap((owner) => (owner.token === token ? [] : owner.legacyHeartbeats))
    const heartbeats = legacy.map(({ key, leaseMs }) => ({ id: key, leaseMs }))
    for (const { key } of objects) {
      if (!isHeartbeatKey(key) || key === heartbeatKey(token)) continue
      const heartbeat = decodeHeartbeat(await bucket.get(key))
      heartbeats.push({ id: key + JSON.stringify(heartbeat), leaseMs: heartbeat?.leaseMs ?? DEFAULT_LEASE_MS })
    }
    return heartbeats
  }

  private hasNew(heartbeats: readonly SeenHeartbeat[]): boolean {
    const before = this.seen.size
    for (const { id } of heartbeats) this.seen.add(id)
    if (this.seen.size > before) this.changedUs = this.deps.clock.monotonicUs()
    return this.seen.size > before
  }

  private conflictError(): MillraceError {
    return new MillraceError('REQUEST_REFUSED', `Another cluster is also taking over ${this.deps.bucket.url}.`, {
      fix: 'Stop one of the two clusters, and run the restore again on the other.',
    })
  }
}

/** Removes all heartbeats, so that a takeover need not wait. That is safe only in a private copy of a bucket. */
export async function removeHeartbeats(bucket: Bucket): Promise<void> {
  const { objects } = await bucket.list({ prefix: OWNERS_PREFIX })
  for (const { key } of objects) if (isHeartbeatKey(key)) await bucket.remove(key)
}

function longestLeaseMs(heartbeats: readonly SeenHeartbeat[]): number {
  return heartbeats.reduce((longest, { leaseMs }) => Math.max(longest, leaseMs), 0)
}
