import { formatAddress, ErrorCode, isRetriable } from '@millrace/base'
import { type Api, FindCoordinatorApi } from '@millrace/protocol'
import { ClosedError, KafkaError } from '../errors.ts'
import { type RetryPolicy, withRetries } from '../retry.ts'
import { type MissingPermission, needing } from '../security/authorization-error.ts'
import { checkResponse, type ErrorFields, responseError } from './check-response.ts'
import type { Cluster } from './cluster.ts'
import type { ConnectionPool } from './connection-pool.ts'
import type { Connection, Versioned } from './connection.ts'
import { IdleNames } from './idle-names.ts'
import { unlessMoved } from './leader-watch.ts'

/** A group coordinator with its advertised address. */
export interface Coordinator {
  readonly id: number
  readonly host: string
  readonly port: number
}

/** How a request is sent. */
interface SendOptions<R> {
  /** The response timeout. */
  readonly timeoutMs: number
  readonly signal?: AbortSignal
  /**
   * Called for each attempt with the promise of its response. This lets the caller see a response that arrives after
   * the signal was aborted.
   */
  readonly sent?: (response: Promise<R>) => void
}

interface QueryOptions<T> {
  readonly retryPolicy?: RetryPolicy
  /**
   * A map that receives each group's response as it arrives, so that the caller keeps these responses even if the query
   * fails for other groups.
   */
  readonly responses?: Map<string, T>
}

/** Sends a request about several groups to their coordinator; returns a value for each group. */
export type Query<T> = (
  connection: Connection,
  groupIds: readonly string[],
  coordinator: Coordinator,
) => Promise<ReadonlyMap<string, T>>

/** The coordinator type, with its code in the protocol. */
const KINDS = { group: 0, 'transactional id': 1 } as const
/** The first FindCoordinator version that takes several keys, in a separate field. */
export const MANY_KEYS = 4
/** The cached coordinator of a group that was unused for this long may be evicted. */
const IDLE_MS = 60_000

/** The purpose of a coordinator lookup. */
interface Purpose {
  readonly kind: keyof typeof KINDS
  /** The permission to report as missing if a lookup is denied. */
  readonly operation: MissingPermission['operation']
}

const GROUP_MEMBER: Purpose = { kind: 'group', operation: 'read' }

/** The errors that mean that the coordinator has moved or is moving. The request is retried at the new coordinator. */
export const COORDINATOR_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.NOT_COORDINATOR,
])

/**
 * Finds the coordinators of groups, or of transactional ids. A known coordinator is used until it rejects a request,
 * cannot be reached or leaves the cluster.
 */
export class Coordinators {
  private readonly cluster: Cluster
  private readonly pool: ConnectionPool
  private readonly kind: Purpose['kind']
  private readonly operation: Purpose['operation']
  private readonly known = new Map<string, Coordinator>()
  private readonly idle = new IdleNames(IDLE_MS, (groupId) => this.known.delete(groupId))
  /** The last error of each query that is being retried. */
  private readonly retried = new Map<object, Error>()

  constructor(cluster: Cluster, pool: ConnectionPool, { kind, operation }: Purpose = GROUP_MEMBER) {
    this.cluster = cluster
    this.pool = pool
    this.kind = kind
    this.operation = operation
  }

  /** Why a request is waiting for a coordinator, or null if none is. */
  get outage(): string | null {
    const [error] = this.retried.values()
    return error === undefined ? null : `the coordinator is unavailable: ${error.message}`
  }

  /** Caches a coordinator that is known from another response. */
  cache(groupId: string, coordinator: Coordinator): void {
    this.known.set(groupId, coordinator)
    this.idle.touch(groupId, this.cluster.world.now())
  }

  /**
   * Sends the request to the coordinators of all groups, once to each broker. Failed requests are retried within the
   * client's retry timeout, after a new lookup. Rejects with the first non-retriable error.
   */
  async queryAll<T>(
    what: string,
    groupIds: readonly string[],
    query: Query<T>,
    { retryPolicy = this.cluster.retryPolicy(), responses = new Map<string, T>() }: QueryOptions<T> = {},
  ): Promise<ReadonlyMap<string, T>> {
    const onRetry = (error: Error): unknown => isBusy(error) || this.retried.set(responses, error)
    await withRetries(what, { ...retryPolicy, onRetry }, async (tries) => {
      // Refresh the broker list, so that coordinator lookups can fall back on other brokers. A client that uses no
      // topics might otherwise never learn about those brokers.
      if (tries > 0 || this.cluster.brokerIds.length === 0) void this.cluster.update([]).catch(() => undefined)
      const open = groupIds.filter((groupId) => !responses.has(groupId))
      const coordinators = await Promise.all(open.map((groupId) => this.find(groupId)))
      const requested = Map.groupBy(open.keys(), (at) => coordinators[at]?.id)
      const failures = await Promise.all(
        [...requested.values()].map(async (ats) => {
          const ids = ats.map((at) => open[at] as string)
          try {
            const coordinator = coordinators[ats[0] as number] as Coordinator
            const hasMoved = (): Promise<boolean> => this.hasMoved(ids[0] as string, coordinator)
            const watch = { pool: this.pool, address: coordinator, hasMoved }
            const found = await unlessMoved(this.cluster, watch, (connection) => {
              // Do not send an aborted request, because the caller has already seen it fail.
              if (retryPolicy.signal.aborted) throw new ClosedError(`${what}: the request was aborted`)
              return query(connection, ids, coordinator)
            })
            for (const [groupId, response] of found) responses.set(groupId, response)
            return null
          } catch (error) {
            if (!isBusy(error)) for (const groupId of ids) this.known.delete(groupId)
            return error as Error
          }
        }),
      )
      const failed = failures.filter((failure) => failure !== null)
      const worst = failed.find((failure) => !isRetriable(failure)) ?? failed[0]
      if (worst !== undefined) throw needing(this.operation, worst)
    }).finally(() => this.retried.delete(responses))
    return responses
  }

  /** `queryAll` for a single group. */
  async queryOne<T>(
    groupId: string,
    query: (connection: Connection) => Promise<T>,
    retryPolicy?: RetryPolicy,
  ): Promise<T> {
    const queryAll = async (connection: Connection): Promise<ReadonlyMap<string, T>> =>
      new Map([[groupId, await query(connection)]])
    const responses = await this.queryAll(
      `${this.kind} ${groupId}`,
      [groupId],
      queryAll,
      retryPolicy === undefined ? {} : { retryPolicy },
    )
    return responses.get(groupId) as T
  }

  /**
   * Sends a request for one group, retrying while the coordinator moves or loads. Other errors are left to the caller.
   * Rejects with `ClosedError` when the signal is aborted; an in-flight request may still be executed.
   */
  send<Q, R extends ErrorFields>(
    groupId: string,
    api: Api<Q, R>,
    request: Versioned<Q>,
    { timeoutMs, signal = this.cluster.signal, sent }: SendOptions<R>,
  ): Promise<R> {
    const queryAll = async (connection: Connection): Promise<R> => {
      const answering = connection.send(api, request, timeoutMs)
      sent?.(answering)
      const response = await answering
      if (COORDINATOR_ERRORS.has(response.errorCode)) checkResponse(response, `group ${groupId}`)
      return response
    }
    return this.queryOne(groupId, queryAll, this.cluster.retryPolicy(signal))
  }

  private async find(groupId: string): Promise<Coordinator> {
    const known = this.known.get(groupId)
    this.idle.touch(groupId, this.cluster.world.now())
    if (known !== undefined && !this.hasLeft(known)) return known
    const coordinator = await this.lookUp(groupId)
    this.cache(groupId, coordinator)
    return coordinator
  }

  /** Whether the cluster no longer has this broker at this address. */
  private hasLeft(coordinator: Coordinator): boolean {
    const { brokerIds } = this.cluster
    if (!brokerIds.includes(coordinator.id)) return brokerIds.length > 0
    return formatAddress(this.cluster.addressOf(coordinator.id)) !== formatAddress(coordinator)
  }

  /**
   * Whether another broker has taken over the group. The old coordinator may still be in the cluster, for example if it
   * was demoted. A second lookup must then confirm the move, because one broker may have stale metadata.
   */
  private async hasMoved(groupId: string, coordinator: Coordinator): Promise<boolean> {
    const isElsewhere = async (): Promise<boolean> =>
      formatAddress(await this.lookUp(groupId)) !== formatAddress(coordinator)
    await this.cluster.update([])
    return (await isElsewhere()) && (this.hasLeft(coordinator) || (await isElsewhere()))
  }

  private async lookUp(groupId: string): Promise<Coordinator> {
    const keyType = KINDS[this.kind]
    const response = await this.cluster.lookUp(`${this.kind} ${groupId}`, FindCoordinatorApi, (version) =>
      version < MANY_KEYS
        ? { key: groupId, keyType, coordinatorKeys: [] }
        : { key: '', keyType, coordinatorKeys: [groupId] },
    )
    const single = response.coordinators.length === 0
    const found = single ? response : response.coordinators.find(({ key }) => key === groupId)
    if (found?.errorCode !== ErrorCode.NONE)
      throw needing(this.operation, responseError(found, `coordinator of ${this.kind} ${groupId}`))
    const { nodeId, host, port } = found
    return { id: nodeId, host, port }
  }
}

/** Whether the error means that the coordinator is still completing the previous transaction. */
function isBusy(error: unknown): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.CONCURRENT_TRANSACTIONS
}
