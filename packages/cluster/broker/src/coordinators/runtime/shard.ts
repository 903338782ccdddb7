import {
  type CoordinatorMachine,
  type CoordinatorRecord,
  type Decision,
  ErrorCode,
  type Reply,
  type StateOwner,
  type TransactionalRecords,
  type World,
  assert,
} from '@millrace/base'
import type { TransactionMarker } from '../../transactions/types.ts'
import { coordinatorError } from './append-errors.ts'
import type { CoordinatedReplica } from './coordinated-replica.ts'
import type { PruneCallback, PrunedPage, PruneQuery, Pruning } from './coordinator-budget.ts'
import { DeferredRequests } from './deferred-requests.ts'
import { InFlightRequests, type Requester, type PendingAppend } from './in-flight-requests.ts'
import { loadedPage } from './prune-pages.ts'
import { recordBatches } from './record-batches.ts'
import { type LoadLimit, type ShardFields, ShardLoader } from './shard-loader.ts'
import { ShardTimer, type TimedShard } from './shard-timer.ts'
import type { SteadyTime } from './steady-time.ts'
import type { WorkQueue } from './work-queue.ts'

/** After this time without a failure, the reload backoff is reset. */
const STABLE_US = 10_000_000
/**
 * Requests stop waiting for a shard once it has been loading this long, so that a slow load does not block client
 * connections.
 */
const BRIEF_LOAD_US = 2_000_000

/** A request to a coordinator, with the callbacks that receive its outcome. */
export interface ShardRequest<Request, R> extends Requester<R> {
  /**
   * Whether the request may wait a few seconds for a loading shard. If false, a loading shard fails the request
   * immediately with COORDINATOR_LOAD_IN_PROGRESS.
   */
  readonly waitsForLoading?: boolean
  /** The client that is charged if the request creates state. Without one, the request is exempt from the budget. */
  readonly client?: StateOwner | null
  /** Creates the request for the state machine. */
  request(reply: Reply<R>): Request
}

export interface ShardHost<Request, Machine extends CoordinatorMachine<Request>> {
  readonly world: World
  readonly time: SteadyTime
  readonly replays: WorkQueue
  readonly loadLimit: LoadLimit<Machine> | null
  /** How long a response waits for the commit of its records. */
  readonly commitTimeoutMs: number
  createMachine(): Machine
  /** Returns an error if the request would create state for which there is no room. */
  admit(machine: Machine, request: Request, client: StateOwner | null): ErrorCode
  /** False while the broker is starting or recovering from a pause. */
  isServing(): boolean
  /** Called with each result of the state machine, before its records are appended. */
  decided(decision: ReturnType<Machine['handle']>): void
  /** Called when the shard has loaded its state and accepts requests. */
  loaded(shard: Shard<Request, Machine>): void
}

/**
 * A call into the state machine. It uses `nowMs` (steady time) for timeouts, `wallMs` for timestamps and `earliestMs`
 * for expiry.
 */
type Call<Machine> = (machine: Machine, ...times: [nowMs: number, wallMs: number, earliestMs: number]) => Decision

/**
 * One partition of a coordinator's internal topic, while this broker is its leader in one leader epoch.
 *
 * | phase | meaning | requests |
 * |---|---|---|
 * | loading | the log is replayed, and its end is not committed yet | COORDINATOR_LOAD_IN_PROGRESS, or wait a while |
 * | active | the state machine decides; responses wait until records are committed | served |
 * | ended | this broker is no longer the leader | NOT_COORDINATOR |
 *
 * The state machine applies its records before they are appended, so a failed append leaves it ahead of the log. The
 * shard then discards the state machine, fails all open requests, and rebuilds the state from the log. The rebuild must
 * wait until all other appends have finished, or this could happen:
 *
 * 1. An offset commit is staged, and waits for a slow disk.
 * 2. A later append is rejected. The shard loads the log, which lacks the commit.
 * 3. The commit is written. This shard serves the old offset, but the next coordinator will serve the new one.
 */
export class Shard<Request, Machine extends CoordinatorMachine<Request>> implements TimedShard {
  readonly replica: CoordinatedReplica
  readonly leaderEpoch: number
  readonly loader: ShardLoader<Machine>
  private readonly host: ShardHost<Request, Machine>
  private readonly fields: ShardFields
  private readonly requests: InFlightRequests
  private readonly deferred: DeferredRequests
  private readonly timer: ShardTimer
  private readonly createdUs: number
  private phase: 'loading' | 'active' | 'ended' = 'loading'
  /** The state machine, or null unless the shard is active. */
  private current: Machine | null = null
  /** Calls that wait until the shard can write. */
  private scheduled: (() => void)[] = []
  private activeSinceUs = 0
  /** The number of batches being appended, including those from discarded state machines. */
  private batchesInFlight = 0

  constructor(host: ShardHost<Request, Machine>, replica: CoordinatedReplica) {
    const { world, replays } = host
    this.host = host
    this.replica = replica
    this.leaderEpoch = replica.machine.leaderEpoch
    this.fields = { topic: replica.topic, partition: replica.partition, epoch: this.leaderEpoch }
    this.loader = new ShardLoader({
      world,
      replica,
      replays,
      fields: this.fields,
      limit: host.loadLimit,
      createMachine: () => host.createMachine(),
      loaded: (machine) => this.loaded(machine),
    })
    this.requests = new InFlightRequests(world, host.commitTimeoutMs)
    this.deferred = new DeferredRequests(world)
    this.timer = new ShardTimer(world.timers, this)
    this.createdUs = world.clock.monotonicUs()
    this.loader.load()
  }

  /** The state machine, for reading; null while the shard is not active. */
  get machine(): Machine | null {
    return this.current
  }

  get isStarting(): boolean {
    return this.phase === 'loading' && this.host.world.clock.monotonicUs() - this.createdUs < BRIEF_LOAD_US
  }

  /**
   * Sends a request about a group or transactional id. Returns a function that drops the request; its outcome is then
   * ignored.
   */
  submit<R>(id: string, call: ShardRequest<Request, R>): () => void {
    // Run scheduled calls first. For example, a deleted topic's offsets must be removed before offsets are committed
    // for a new topic of the same name.
    this.runScheduled()
    if (this.phase === 'loading' && call.waitsForLoading === true && this.loader.neededBytes === null)
      return this.deferred.add({ send: () => this.submit(id, call), failed: (error) => call.failed(error) })
    const { current, requests } = this
    if (current === null) {
      call.failed(this.phase === 'loading' ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : ErrorCode.NOT_COORDINATOR)
      return NOTHING
    }
    const reply = requests.replyTo(call)
    const request = call.request(reply)
    const rejection = this.appendRejection
    if (rejection !== ErrorCode.NONE && !current.isReadOnly(request)) {
      call.failed(coordinatorError(rejection))
      return NOTHING
    }
    const refusal = this.host.admit(current, request, call.client ?? null)
    if (refusal !== ErrorCode.NONE) {
      call.failed(refusal)
      return NOTHING
    }
    requests.add(id, reply, call)
    this.decide(id, (machine, nowMs, wallMs) => machine.handle(request, nowMs, wallMs))
    return () => requests.drop(reply)
  }

  /** Deletes a page of idle IDs, even if the shard does not fit into memory. Calls `done` once that is committed. */
  prune(pruning: Pruning<Machine>, query: PruneQuery, done: PruneCallback): void {
    this.runScheduled()
    const { current: machine, requests } = this
    if (!this.canWrite) return done(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    if (machine === null) return this.loader.prune(query, done)
    const page = loadedPage({ machine, pruning }, query, this.host.world.clock)
    if (query.dryRun || page.ids.length === 0) return done(page)
    const requester: Requester<PrunedPage> = { completed: done, failed: done }
    const reply = requests.replyTo(requester)
    requests.add('', reply, requester)
    this.decide(null, (_, nowMs, wallMs) => pruning.remove(machine, page.ids, nowMs, wallMs))
    requests.respond({ id: '', reply, response: page as never })
  }

  /** Calls the state machine as soon as the shard can write, and before the next request. */
  schedule(...calls: readonly Call<Machine>[]): void {
    if (this.current === null) return
    this.scheduled.push(() => {
      for (const call of calls) this.decide(null, call)
    })
    this.timer.runNow()
  }

  /**
   * Writes the marker for a client transaction that has records in this shard. Calls `done` when the marker is
   * committed.
   */
  endTransaction(marker: TransactionMarker, done: (error: ErrorCode) => void): void {
    // First run the requests that were queued while the shard was loading. If such a request belongs to this
    // transaction, running it after the marker would leave a hanging transaction.
    this.runScheduled()
    const { current, replica } = this
    if (current === null) return done(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    const rejection = replica.transactions.markerError(marker)
    if (rejection !== ErrorCode.NONE) return done(rejection)
    // Later responses must wait for the marker to commit, because the in-memory state already reflects it.
    const append = this.requests.beginAppend(null, 1)
    this.batchesInFlight++
    current.transactionEnded?.(marker.producerId, marker.commit)
    replica.transactions.end(marker, (error) => {
      this.appended(append, error)
      done(error)
    })
  }

  /** Ends the shard when this broker's leader epoch is over. */
  end(): void {
    if (this.phase === 'ended') return
    this.phase = 'ended'
    this.discard(ErrorCode.NOT_COORDINATOR, null)
    this.deferred.failAll(ErrorCode.NOT_COORDINATOR)
  }

  private runScheduled(): void {
    if (this.scheduled.length > 0 && this.canWrite) this.timer.runNow()
  }

  private loaded(machine: Machine): void {
    assert(this.phase === 'loading', 'a shard that is not loading gets a state machine')
    assert(this.batchesInFlight === 0, 'a shard was loaded while its earlier appends could still reach the log')
    this.current = machine
    this.phase = 'active'
    this.activeSinceUs = this.host.world.clock.monotonicUs()
    this.scheduled.push(
      () => this.decide(null, (loaded, nowMs, wallMs) => loaded.loaded(nowMs, wallMs)),
      () => this.deferred.sendAll(),
    )
    this.host.loaded(this)
    this.timer.runNow()
  }

  // Decisions

  /**
   * Why the log rejects appends (too few in-sync replicas, a full disk), or NONE. While it rejects them, we serve only
   * read-only requests. A failed write would make the shard reload, and all group members would have to rejoin.
   */
  private get appendRejection(): ErrorCode {
    return this.replica.produced.appendRejection(-1)
  }

  /**
   * Calls the state machine and appends the resulting records. `id` is their group or transactional ID, or null if they
   * may belong to any ID.
   */
  private decide(id: string | null, call: Call<Machine>): void {
    const { current, host } = this
    if (current === null) return
    let decision: Decision
    try {
      const { clock } = host.world
      decision = call(current, host.time.nowMs(), clock.wallMs(), clock.earliestMs?.() ?? clock.wallMs())
    } catch (error) {
      return this.machineFailed(error)
    }
    host.world.stepped?.(current)
    host.decided(decision as ReturnType<Machine['handle']>)
    const { records, transactional } = decision
    if (records.length > 0 && !this.append(id, records, null)) return
    if (transactional && !this.append(id, transactional.records, transactional)) return
    for (const response of decision.responses) this.requests.respond(response)
    this.timer.update()
  }

  /** Returns false when the records cannot be written; the state machine is then discarded. */
  private append(
    id: string | null,
    records: readonly CoordinatorRecord[],
    producer: TransactionalRecords | null,
  ): boolean {
    const { replica, host } = this
    const { maxMessageBytes } = replica.settings.config
    const options = producer === null ? {} : { ...producerIdentity(producer), transactional: true }
    const batches = recordBatches(records, host.world.clock.wallMs(), maxMessageBytes, options)
    if (batches === null) {
      host.world.log.error(
        { ...this.fields, id },
        'a coordinator record is too large; reloading the state from the log',
      )
      this.reload(ErrorCode.UNKNOWN_SERVER_ERROR, id)
      return false
    }
    const append = this.requests.beginAppend(id, batches.length)
    for (const batch of batches) {
      this.batchesInFlight++
      const callback = (error: ErrorCode): void => this.appended(append, error)
      if (producer === null) replica.produced.append(batch, -1, callback)
      else replica.transactions.appendOffsets(batch, callback)
    }
    return true
  }

  private appended(append: PendingAppend, error: ErrorCode): void {
    assert(this.batchesInFlight > 0, 'an append of a coordinator completes twice')
    this.batchesInFlight--
    // While the shard is active, all appends belong to the current state machine.
    if (this.phase === 'active') {
      if (error !== ErrorCode.NONE) this.appendFailed(append, error)
      else this.requests.committed(append)
    } else if (this.phase === 'loading' && this.batchesInFlight === 0) this.loader.loadLater()
  }

  private appendFailed({ id }: PendingAppend, error: ErrorCode): void {
    this.host.world.log.warn(
      { ...this.fields, error },
      'cannot write coordinator records; reloading the state from the log',
    )
    this.reload(coordinatorError(error), id)
  }

  /**
   * Reloads the shard after an exception in the state machine. A broken invariant normally stops the node, but here
   * that would let one bad group crash each broker in turn as it becomes the coordinator.
   */
  private machineFailed(error: unknown): void {
    this.host.world.log.error({ ...this.fields, error }, 'the coordinator failed; reloading its state from the log')
    this.reload(ErrorCode.UNKNOWN_SERVER_ERROR, null)
  }

  private reload(error: ErrorCode, causedBy: string | null): void {
    if (this.host.world.clock.monotonicUs() - this.activeSinceUs > STABLE_US) this.loader.resetDelay()
    this.phase = 'loading'
    this.discard(error, causedBy)
    if (this.batchesInFlight === 0) this.loader.loadLater()
  }

  private discard(error: ErrorCode, causedBy: string | null): void {
    this.current = null
    this.loader.cancel()
    this.timer.cancel()
    this.scheduled = []
    this.requests.failAll(error, causedBy)
  }

  // Timer

  get nowMs(): number {
    return this.host.time.nowMs()
  }

  get dueMs(): number {
    return this.current?.nextDueMs ?? Infinity
  }

  get canWrite(): boolean {
    return this.host.isServing() && this.appendRejection === ErrorCode.NONE
  }

  tick(): void {
    const { scheduled } = this
    this.scheduled = []
    for (const call of scheduled) call()
    if (this.dueMs <= this.nowMs) this.decide(null, (machine, ...times) => machine.tick(...times))
    this.timer.update()
  }
}

function producerIdentity({ producerId, producerEpoch }: TransactionalRecords): Omit<TransactionalRecords, 'records'> {
  return { producerId, producerEpoch }
}

const NOTHING = (): void => {}
