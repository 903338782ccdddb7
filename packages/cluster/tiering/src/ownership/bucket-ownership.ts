import {
  listAll,
  type ObjectDone,
  type ObjectStore,
  randomUuid,
  type Timer,
  type Uuid,
  type World,
} from '@millrace/base'
import { type ClusterImage, restoreAttempt } from '@millrace/metadata'
import { TOPICS_FOLDER } from '../format/keys.ts'
import { SNAPSHOTS_FOLDER, snapshotsIn } from '../format/snapshot.ts'
import { claimKey, heartbeatKey, type ListedOwner, type Owner, OWNERS_FOLDER, ownersIn } from './owners.ts'

/**
 * Only `owned` allows writes. `foreign`: the bucket has another cluster's data. `superseded`: another cluster was restored from it.
 * `missing`: the bucket lacks the claim that the metadata names.
 */
export const OWNERSHIP_STATES = ['unconfirmed', 'owned', 'restoring', 'foreign', 'superseded', 'missing'] as const
export type OwnershipState = (typeof OWNERSHIP_STATES)[number]

export interface OwnershipParts {
  readonly world: Pick<World, 'clock' | 'timers' | 'log' | 'random'>
  /** Its calls have deadlines. */
  readonly store: ObjectStore
  readonly image: Pick<ClusterImage, 'tierOwner' | 'tierClaim' | 'tierHead' | 'topics' | 'configs'>
  readonly leaseMs: number
}

type Refusal = 'foreign' | 'superseded' | 'missing'

const EMPTY = new Uint8Array(0)
/** How often a broker looks for its cluster's token or claim in the metadata. */
const TOKEN_POLL_MS = 100
const RETRY_MS = 1000

/**
 * Decides whether this broker may change the bucket. A listing that shows the cluster as the current owner grants a lease, counted from
 * before the request. The listing must follow a recent heartbeat, so a restore that has seen none for a lease and a half after its own
 * claim knows that all leases have expired.
 */
export class BucketOwnership {
  /** This cluster's claim, when it was last confirmed. */
  owner: Owner | null = null
  private readonly parts: OwnershipParts
  private readonly propose: (claim: Uuid) => void
  private lease: { readonly claim: Uuid; readonly endsUs: number } | null = null
  private refusal: Refusal | null = null
  /** The counter that a missing claim needs, so that new snapshots sort last. */
  private missingCounter = 1
  private failure: string | null = null
  private timer: Timer | null = null
  private isStopped = false

  /** `propose` asks the controller to record a claim. It may have no effect. */
  constructor(parts: OwnershipParts, propose: (claim: Uuid) => void) {
    this.parts = parts
    this.propose = propose
  }

  start(): void {
    this.check()
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  get state(): OwnershipState {
    const { image, world } = this.parts
    if (this.refusal !== 'superseded' && restoreAttempt(image) !== null) return 'restoring'
    const hasLease = this.lease?.claim === image.tierClaim && world.clock.monotonicUs() < this.lease.endsUs
    return this.refusal ?? (hasLease ? 'owned' : 'unconfirmed')
  }

  get mayWrite(): boolean {
    return this.state === 'owned'
  }

  /** Why writes are refused, and what to do. Null if they are not, and before the first check has ended. */
  get problem(): string | null {
    const { store, image } = this.parts
    const restore = `"millrace restore ${store.url}"`
    const claim = claimKey({ counter: this.missingCounter, token: image.tierOwner ?? '' }, image.tierClaim ?? '')
    return {
      owned: null,
      unconfirmed: this.failure && `This broker cannot confirm that its cluster owns ${store.url}: ${this.failure}`,
      restoring: `This cluster is being restored and serves no applications. If the restore was interrupted, run ${restore} again.`,
      foreign: `${store.url} has the data of another cluster, so this cluster writes nothing there. Run ${restore} to continue that cluster, or set remote.log.storage.url to this cluster's own prefix.`,
      superseded: `Another cluster has taken over ${store.url}, so this cluster no longer writes there. Move its clients to the restored cluster and stop it.`,
      missing: `${store.url} on this broker is not the store that the cluster has claimed, so this broker writes nothing there. Make remote.log.storage.url name the same store on all brokers: check its endpoint, or that the directory is shared. Only if all brokers report this and the store is the right one, create the empty object ${claim} there.`,
    }[this.state]
  }

  private check(): void {
    const token = this.parts.image.tierOwner
    if (token === null) this.checkAfter(TOKEN_POLL_MS)
    else this.list(token, null)
  }

  /** `heartbeatUs` is when this check sent a heartbeat, whose response may have come long after a restore saw it. */
  private list(token: Uuid, heartbeatUs: number | null): void {
    const { store, world, leaseMs } = this.parts
    // Read first, because a listing may lack a claim that is recorded while it runs.
    const claim = this.parts.image.tierClaim
    const askedUs = world.clock.monotonicUs()
    const isRecent = ({ wallMs }: { wallMs: number }): boolean => Math.abs(world.clock.wallMs() - wallMs) < leaseMs / 3
    listAll(
      store,
      { prefix: OWNERS_FOLDER },
      this.step(({ objects }) => {
        const owners = ownersIn(objects)
        const owner = owners.at(-1)
        if (owner === undefined) return claim === null ? this.claimIfEmpty(token) : this.reportMissing(token)
        if (owner.token !== token)
          return this.refuse(owners.some((one) => one.token === token) ? 'superseded' : 'foreign')
        if (claim === null)
          return owner.claims[0] === undefined ? this.writeClaim(owner) : this.awaitDecision(owner.claims[0])
        if (!owner.claims.includes(claim)) return this.reportMissing(token)
        if (heartbeatUs === null && !owner.heartbeats.some(isRecent)) return this.heartbeat(owner)
        this.owner = owner
        this.refusal = this.failure = null
        const endsUs = Math.min(askedUs, (heartbeatUs ?? askedUs) + (leaseMs * 1000) / 3) + leaseMs * 1000
        this.lease = { claim, endsUs }
        this.checkAfter(leaseMs / 3)
      }),
    )
  }

  private claimIfEmpty(token: Uuid): void {
    const { store } = this.parts
    listAll(
      store,
      { prefix: '', folders: true },
      this.step(({ folders }) => {
        if (!folders.includes(TOPICS_FOLDER) && !folders.includes(SNAPSHOTS_FOLDER))
          return this.writeClaim({ counter: 1, token })
        // Another broker of this cluster may have claimed the bucket and written to it since the first listing.
        listAll(
          store,
          { prefix: OWNERS_FOLDER },
          this.step(({ objects }) => (ownersIn(objects).length === 0 ? this.refuse('foreign') : this.checkAfter(0))),
        )
      }),
    )
  }

  /** The object precedes the decision, so no broker depends on this one to complete its claim. */
  private writeClaim(owner: Owner): void {
    const { store, world } = this.parts
    const claim = randomUuid(world.random)
    store.put(
      claimKey(owner, claim),
      EMPTY,
      this.step(() => this.awaitDecision(claim)),
    )
  }

  private awaitDecision(claim: Uuid): void {
    const { image, world } = this.parts
    if (image.tierClaim !== null) return this.check()
    this.propose(claim)
    this.timer = world.timers.after(TOKEN_POLL_MS * 1000, () => this.awaitDecision(claim))
  }

  private reportMissing(token: Uuid): void {
    listAll(
      this.parts.store,
      { prefix: SNAPSHOTS_FOLDER },
      this.step(({ objects }) => {
        const last = snapshotsIn(objects).at(-1)?.owner ?? { counter: 1, token }
        this.missingCounter = last.counter
        this.refuse(last.token === token ? 'missing' : 'foreign')
      }),
    )
  }

  private heartbeat(owner: ListedOwner): void {
    const { store, world, leaseMs } = this.parts
    const sentUs = world.clock.monotonicUs()
    const key = heartbeatKey(owner, { wallMs: world.clock.wallMs(), leaseMs })
    store.put(
      key,
      EMPTY,
      this.step(() => {
        // The next heartbeat removes what is left. The limit matters if the credentials allow no removals.
        for (const older of owner.heartbeats.slice(0, 10)) store.remove(older.key, () => {})
        this.list(owner.token, sentUs)
      }),
    )
  }

  private refuse(refusal: Refusal): void {
    const isNew = this.refusal !== refusal
    this.refusal = refusal
    if (isNew) this.parts.world.log.error({ problem: this.problem }, 'this cluster does not own its bucket')
    // A restore makes the bucket this cluster's own, with a new claim.
    this.checkAfter(refusal === 'superseded' ? Infinity : RETRY_MS)
  }

  /** Continues the check with the result of a call, or ends it with the call's error. */
  private step<T>(next: (value: T) => void): ObjectDone<T> {
    return (error, value) => {
      if (this.isStopped) return
      if (error === null) return next(value)
      if (this.failure === null) this.parts.world.log.warn({ error }, 'cannot confirm the ownership of the bucket')
      this.failure = error.message
      this.checkAfter(RETRY_MS)
    }
  }

  private checkAfter(delayMs: number): void {
    const { world, leaseMs } = this.parts
    this.timer = world.timers.after(Math.ceil(Math.min(delayMs, leaseMs / 3)) * 1000, () => this.check())
  }
}
