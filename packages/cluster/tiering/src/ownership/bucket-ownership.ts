import {
  ErrorCode,
  IoError,
  listAll,
  type ObjectDone,
  type ObjectPage,
  type ObjectStore,
  type Random,
  randomUuid,
  type Timer,
  type Uuid,
  type World,
} from '@millrace/base'
import { type ClusterImage, restoreAttempt, tierGeneration } from '@millrace/metadata'
import { TOPICS_PREFIX } from '../format/keys.ts'
import { SNAPSHOTS_PREFIX, snapshotsIn } from '../format/snapshot.ts'
import { POINTS_PREFIX, parsePointListing } from '../points/keys.ts'
import { decodeHeartbeat, encodeHeartbeat, type Heartbeat, heartbeatKey, REMOVAL_LEASE_SHARE } from './heartbeat.ts'
import { claimKey, type ListedOwner, type Owner, OWNERS_PREFIX, ownersIn } from './owners.ts'
import { mayAwaitRestore, type OwnershipState, ownershipProblem } from './ownership-state.ts'

export interface OwnershipDeps {
  readonly world: Pick<World, 'clock' | 'timers' | 'log' | 'random'>
  /** The object store, whose calls must have deadlines. */
  readonly store: ObjectStore
  readonly image: Pick<ClusterImage, 'tierOwner' | 'tierClaim' | 'topics' | 'table'>
  readonly leaseMs: number
}

/** The bucket ownership changes that a broker can propose to the controller. A proposal may have no effect. */
export interface OwnershipProposals {
  proposeClaim(claim: Uuid): void
  /**
   * Proposes a new generation. A result of NONE does not mean that the proposal was accepted. It means that this broker
   * now has all the metadata that the controller had at the time of the request.
   */
  proposeGeneration(generation: number, done: (error: ErrorCode) => void): void
}

type Refusal = 'foreign' | 'superseded' | 'missing' | 'outdated'

/** The result of a listing that confirms this cluster as the bucket's owner. */
interface Confirmation {
  readonly owner: ListedOwner
  readonly claim: Uuid
  readonly askedUs: number
}

interface Lease {
  readonly claim: Uuid
  readonly endsUs: number
}

const DATA_PREFIXES = [TOPICS_PREFIX, SNAPSHOTS_PREFIX, POINTS_PREFIX]
const EMPTY = new Uint8Array(0)
/** How often a broker looks for its cluster's token or claim in the metadata. */
const TOKEN_POLL_MS = 100
const RETRY_MS = 1000
/**
 * The minimum time between two heartbeats, as a fraction of a lease. R2 and GCS allow only one write per second to a
 * key.
 */
const SPACING_SHARE = 0.04
const FLUSH_US = 1_000_000

/**
 * Decides whether this broker may modify the bucket. Changes require a lease.
 *
 * The broker gets a lease when a bucket listing shows that its cluster is the owner and has a recent heartbeat. The
 * lease is timed from before the listing was requested, so a slow response cannot extend it. No lease outlives the last
 * heartbeat by more than 1.5 lease periods. A cluster that claims the bucket for a restore waits that long.
 *
 * A generation number detects metadata that is older than the bucket. After changing the bucket, a broker raises the
 * generation, first in the metadata and then in the heartbeat. If the metadata has a lower generation than the
 * heartbeat, the cluster is fenced: it gets no lease. A fenced cluster never raises its generation, so it stays fenced.
 */
export class BucketOwnership {
  /** This cluster's claim on the bucket, as of the last successful ownership check. */
  owner: Owner | null = null
  private readonly deps: OwnershipDeps
  private readonly controller: OwnershipProposals
  private readonly jitter: Random
  private lease: Lease | null = null
  /** A lease that allows only removals, so that a full store can be freed even though it rejects heartbeats. */
  private removalLease: Lease | null = null
  /** Whether the last listing had this cluster's heartbeat. */
  private hasHeartbeat = false
  /**
   * The highest generation seen in the heartbeat. It is remembered because a delayed write can lower the stored value.
   */
  private bucketGeneration = 0
  private heartbeatCreatedMs: number | null = null
  /** The generation in which this broker last changed the bucket. Starting the broker counts as a change. */
  private changedGeneration: number | null = null
  /**
   * The metadata's generation when a heartbeat write was postponed. Null unless the last ownership check postponed one.
   */
  private postponedGeneration: number | null = null
  private refusal: Refusal | null = null
  private refusalLevel: 'info' | 'error' = 'error'
  /**
   * If this cluster's claim object is missing from the bucket, the operator should recreate it with this
   * `Owner.counter`. The value is taken from the newest snapshot, so that future snapshots sort after the existing
   * ones.
   */
  private missingCounter = 1
  private failure: IoError | null = null
  private timer: Timer | null = null
  private isStopped = false

  constructor(deps: OwnershipDeps, controller: OwnershipProposals) {
    this.deps = deps
    this.controller = controller
    this.jitter = deps.world.random.fork('ownership checks')
  }

  start(): void {
    this.check()
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  /**
   * Raises the generation if this broker has changed the bucket during the current generation. Waits at most a second.
   * Call this before shutdown.
   */
  flush(done: () => void): void {
    const { image, world } = this.deps
    if (!this.mayWrite || (this.changedGeneration ?? 0) < this.bucketGeneration) return done()
    const finish = withDeadline(world.timers, FLUSH_US, done)
    this.raiseGeneration(() => {
      if (this.mayWrite && tierGeneration(image) > this.bucketGeneration) this.putHeartbeat(finish)
      else finish()
    })
  }

  /** Notes that this broker has changed the bucket, so that the next check raises the generation. */
  bucketChanged(): void {
    this.changedGeneration = tierGeneration(this.deps.image)
  }

  /** Returns why this broker may not write an object, or null if it may. */
  writeError(key: string): IoError | null {
    if (this.mayWrite) return null
    const isFull = this.failure?.code === 'EOTHER' && this.holds(this.removalLease)
    const code = this.state !== 'unconfirmed' ? 'EACCES' : isFull ? 'EOTHER' : 'EAGAIN'
    return new IoError(code, key, this.problem ?? 'the ownership of the bucket is not confirmed yet')
  }

  /** Returns why this broker may not remove an object, or null if it may. */
  removalError(key: string): IoError | null {
    return this.state === 'unconfirmed' && this.holds(this.removalLease) ? null : this.writeError(key)
  }

  get state(): OwnershipState {
    if (this.refusal !== 'superseded' && restoreAttempt(this.deps.image) !== null) return 'restoring'
    return this.refusal ?? (this.holds(this.lease) ? 'owned' : 'unconfirmed')
  }

  get mayWrite(): boolean {
    return this.state === 'owned'
  }

  /**
   * Explains why writes are refused and what to do. It is null if writes are allowed, or the first check has not
   * finished.
   */
  get problem(): string | null {
    const { store, image } = this.deps
    return ownershipProblem(this.state, { store, image, failure: this.failure, missingCounter: this.missingCounter })
  }

  private holds(lease: Lease | null): boolean {
    const { image, world } = this.deps
    return lease?.claim === image.tierClaim && world.clock.monotonicUs() < lease.endsUs
  }

  private check(): void {
    const { image, store } = this.deps
    const token = image.tierOwner
    if (token === null) return this.checkAfter(TOKEN_POLL_MS)
    const proceed = (heartbeat: Heartbeat | null): void => this.list(token, (listed) => this.compare(listed, heartbeat))
    if (!this.hasHeartbeat) return proceed(null)
    const key = heartbeatKey(token)
    const corrupt = `${key} is corrupt; remove it, unless the controllers were restored from a backup`
    // Clear the flag before reading, so that the next check starts with a listing if this read fails. Only a listing
    // can prove that the heartbeat object is gone.
    this.hasHeartbeat = false
    store.get(
      key,
      null,
      this.step((bytes) => {
        const heartbeat = decodeHeartbeat(bytes)
        if (heartbeat === null) this.fail(new IoError('EIO', '', corrupt))
        else proceed(heartbeat)
      }),
    )
  }

  /** Lists the bucket's owners. Calls `next` if this cluster is the current owner, and otherwise ends the check. */
  private list(token: Uuid, next: (confirmation: Confirmation) => void): void {
    const { store, world } = this.deps
    // Read the claim from the metadata before listing the bucket. A claim recorded during the listing might not appear
    // in the result, and would wrongly seem to be missing.
    const claim = this.deps.image.tierClaim
    const requestedUs = world.clock.monotonicUs()
    listAll(
      store,
      { prefix: OWNERS_PREFIX },
      this.step(({ objects }) => {
        const owners = ownersIn(objects)
        const owner = owners.at(-1)
        if (owner === undefined) return claim === null ? this.claimIfEmpty(token) : this.reportMissing(token)
        if (owner.token !== token)
          return this.refuse(owners.some((other) => other.token === token) ? 'superseded' : 'foreign')
        if (claim === null)
          return owner.claims[0] === undefined ? this.writeClaim(owner) : this.awaitDecision(owner.claims[0])
        if (!owner.claims.includes(claim)) return this.reportMissing(token)
        this.hasHeartbeat = objects.some(({ key }) => key === heartbeatKey(token))
        next({ owner, claim, askedUs: requestedUs })
      }),
    )
  }

  /**
   * Grants a lease unless the metadata's generation is lower than the heartbeat's. The caller must have read
   * `heartbeat` before it requested the listing.
   */
  private compare(listed: Confirmation, heartbeat: Heartbeat | null): void {
    const { image, world, leaseMs } = this.deps
    if (heartbeat === null && this.hasHeartbeat) return this.check()
    if (heartbeat === null && this.refusal === 'outdated') return this.liftFence(listed)
    if (heartbeat?.createdMs !== this.heartbeatCreatedMs) this.bucketGeneration = 0
    this.heartbeatCreatedMs = heartbeat?.createdMs ?? null
    this.bucketGeneration = Math.max(this.bucketGeneration, heartbeat?.generation ?? 0)
    if (this.isBehind) return this.catchUp()
    this.refusal = null
    // Derive the removal lease from the lease duration in the stored heartbeat. A restoring cluster uses that duration
    // to decide how long to wait for old leases.
    const announcedMs = (heartbeat ?? listed.owner.legacyHeartbeats.at(-1))?.leaseMs ?? 0
    const removalUs = Math.min(leaseMs, announcedMs) * 1000 * REMOVAL_LEASE_SHARE
    const isRecent = heartbeat !== null && Math.abs(world.clock.wallMs() - heartbeat.wallMs) < leaseMs / 3
    if (isRecent && this.shareHeartbeat(listed, heartbeat)) return
    this.postponedGeneration = null
    this.raiseGeneration(() => {
      if (isRecent && heartbeat.generation === tierGeneration(image)) return this.grant(listed)
      const sentUs = world.clock.monotonicUs()
      this.putHeartbeat((error) => {
        if (this.isStopped) return
        if (error !== null) {
          this.removalLease = { claim: listed.claim, endsUs: listed.askedUs + removalUs }
          return this.fail(error)
        }
        if (isRecent) return this.grant(listed)
        // List the owners again to confirm ownership. Limit the lease based on when the heartbeat was sent, not when it
        // was acknowledged. A restoring cluster starts waiting as soon as it sees the heartbeat, which can be long
        // before the acknowledgement arrives.
        this.list(listed.owner.token, (again) => this.grant(again, sentUs + (leaseMs * 1000) / 3))
      })
    })
  }

  /**
   * Postpones this broker's heartbeat write if another broker has just written the shared heartbeat object. The broker
   * checks again shortly. If the heartbeat has a newer generation by then, it already covers this broker's changes, and
   * the write is skipped. Returns true if the lease was granted without a write.
   */
  private shareHeartbeat(listed: Confirmation, heartbeat: Heartbeat): boolean {
    const { image, world, leaseMs } = this.deps
    const [postponed, spacingMs] = [this.postponedGeneration, leaseMs * SPACING_SHARE]
    const isRecorded = heartbeat.generation > (postponed ?? this.changedGeneration ?? Infinity)
    const mustWait = !isRecorded && postponed === null && Math.abs(world.clock.wallMs() - heartbeat.wallMs) < spacingMs
    this.postponedGeneration = mustWait ? tierGeneration(image) : null
    if (!mustWait && (postponed === null || !isRecorded)) return false
    this.changedGeneration ??= tierGeneration(image)
    this.grant(listed)
    this.timer?.cancel()
    this.checkAfter(mustWait ? spacingMs : Infinity)
    return true
  }

  /**
   * Unfences the cluster after the operator has removed the heartbeat. The cluster's restore points must have been
   * removed too. They describe a state that the cluster has lost, so new points must not build on them.
   */
  private liftFence(listed: Confirmation): void {
    const proceed = this.step<Pick<ObjectPage, 'objects'>>(({ objects }) => {
      if (parsePointListing(objects).some(({ owner }) => owner.token === listed.owner.token))
        return this.refuse('outdated')
      this.refusal = null
      this.compare(listed, null)
    })
    listAll(this.deps.store, { prefix: POINTS_PREFIX, delimited: true }, proceed)
  }

  private get isBehind(): boolean {
    return tierGeneration(this.deps.image) < this.bucketGeneration
  }

  /**
   * Catches up with the controller, to tell whether this broker is merely lagging or the cluster has lost metadata. It
   * does so by proposing generation 0, which is never accepted and so changes nothing.
   */
  private catchUp(): void {
    const lagging = 'its metadata is behind that of the bucket, and no controller responds'
    this.controller.proposeGeneration(0, (error) => {
      if (this.isStopped) return
      if (!this.isBehind) this.check()
      else if (error === ErrorCode.NONE) this.refuse('outdated')
      else this.fail(new IoError('EAGAIN', '', lagging))
    })
  }

  /**
   * Raises the generation if this broker has changed the bucket during the current generation. Calls `next` even if no
   * controller responds, so that heartbeats continue.
   */
  private raiseGeneration(next: () => void): void {
    const { image, world, leaseMs } = this.deps
    const generation = tierGeneration(image)
    this.changedGeneration ??= generation
    if (this.changedGeneration < generation) return next()
    const proceed = (): void => (this.isStopped ? undefined : next())
    const timeoutUs = Math.ceil((leaseMs * 1000 * REMOVAL_LEASE_SHARE) / 2)
    this.controller.proposeGeneration(generation + 1, withDeadline(world.timers, timeoutUs, proceed))
  }

  private putHeartbeat(done: ObjectDone<void>): void {
    const { store, image, world, leaseMs } = this.deps
    const wallMs = world.clock.wallMs()
    const heartbeat = {
      wallMs,
      leaseMs,
      generation: tierGeneration(image),
      createdMs: this.heartbeatCreatedMs ?? wallMs,
    }
    store.put(heartbeatKey(image.tierOwner as Uuid), encodeHeartbeat(heartbeat), done)
  }

  private grant({ owner, claim, askedUs }: Confirmation, latestStartUs = Infinity): void {
    const { world, leaseMs } = this.deps
    this.owner = owner
    this.failure = null
    this.lease = { claim, endsUs: Math.min(askedUs, latestStartUs) + leaseMs * 1000 }
    // Add jitter, because brokers that check at the same moment would each write a heartbeat.
    const share = 0.35 + 0.1 * (this.jitter.uint32() / 2 ** 32)
    this.timer = world.timers.after(Math.ceil(leaseMs * share) * 1000, () => this.check())
  }

  private claimIfEmpty(token: Uuid): void {
    const { store } = this.deps
    listAll(
      store,
      { prefix: '', delimited: true },
      this.step(({ commonPrefixes }) => {
        if (!commonPrefixes.some((key) => DATA_PREFIXES.includes(key))) return this.writeClaim({ counter: 1, token })
        // The bucket is not empty. List the owners again before treating it as foreign, because another broker of this
        // cluster may have just claimed it and written to it.
        listAll(
          store,
          { prefix: OWNERS_PREFIX },
          this.step(({ objects }) => (ownersIn(objects).length === 0 ? this.refuse('foreign') : this.checkAfter(0))),
        )
      }),
    )
  }

  /**
   * Writes a claim object to the bucket, then proposes the claim to the controller. Writing first lets other brokers
   * complete the claim if this broker dies.
   */
  private writeClaim(owner: Owner): void {
    const { store, world } = this.deps
    const claim = randomUuid(world.random)
    store.put(
      claimKey(owner, claim),
      EMPTY,
      this.step(() => this.awaitDecision(claim)),
    )
  }

  private awaitDecision(claim: Uuid): void {
    const { image, world } = this.deps
    if (image.tierClaim !== null) return this.check()
    this.controller.proposeClaim(claim)
    this.timer = world.timers.after(TOKEN_POLL_MS * 1000, () => this.awaitDecision(claim))
  }

  private reportMissing(token: Uuid): void {
    listAll(
      this.deps.store,
      { prefix: SNAPSHOTS_PREFIX },
      this.step(({ objects }) => {
        const last = snapshotsIn(objects).at(-1)?.owner ?? { counter: 1, token }
        this.missingCounter = last.counter
        this.refuse(last.token === token ? 'missing' : 'foreign')
      }),
    )
  }

  private refuse(refusal: Refusal): void {
    const level = refusal === 'foreign' && mayAwaitRestore(this.deps.image) ? 'info' : 'error'
    const isNew = this.refusal !== refusal || this.refusalLevel !== level
    this.refusalLevel = level
    this.refusal = refusal
    this.lease = this.removalLease = null
    if (isNew) this.deps.world.log[level]({ problem: this.problem }, 'this cluster does not own its bucket')
    // `superseded` is final. In the other states, keep checking, because this cluster can still become the owner
    // through a restore.
    this.checkAfter(refusal === 'superseded' ? Infinity : RETRY_MS)
  }

  /** Returns a callback that passes a call's result to `next`, or fails the check with its error. */
  private step<T>(next: (value: T) => void): ObjectDone<T> {
    return (error, value) => {
      if (this.isStopped) return
      if (error === null) next(value)
      else this.fail(error)
    }
  }

  private fail(error: IoError): void {
    if (this.failure === null) this.deps.world.log.warn({ error }, 'cannot confirm the ownership of the bucket')
    this.failure = error
    this.checkAfter(RETRY_MS)
  }

  private checkAfter(delayMs: number): void {
    const { world, leaseMs } = this.deps
    this.timer = world.timers.after(Math.ceil(Math.min(delayMs, leaseMs / 3)) * 1000, () => this.check())
  }
}

/** Runs `run` once: when the returned function is called, or after the timeout. */
function withDeadline(timers: World['timers'], timeoutUs: number, run: () => void): () => void {
  let hasRun = false
  const finish = (): void => {
    if (hasRun) return
    hasRun = true
    timer.cancel()
    run()
  }
  const timer = timers.after(timeoutUs, finish)
  return finish
}
