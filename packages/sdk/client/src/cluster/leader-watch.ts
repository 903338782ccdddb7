import { type Address, formatAddress } from '@millrace/base'
import { ConnectionError } from '../errors.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { Cluster } from './cluster.ts'
import type { ConnectionPool } from './connection-pool.ts'
import { type Connection, PROMPT_MS } from './connection.ts'

/** While a request is pending, how often to check whether another broker has taken over as leader or coordinator. */
const CHECK_MS = 1_000
/** The interval in the first `PROMPT_MS` after a leader's response was due. Most failovers complete in that time. */
const OVERDUE_CHECK_MS = 250

/**
 * Describes a request to watch. If the broker is stalled or cut off by a network partition, it can lose its role as
 * leader or coordinator without ever responding.
 */
export interface Watch {
  readonly pool: ConnectionPool
  readonly address: Address
  /** Whether another broker has taken over the role. An error is treated as false. */
  readonly hasMoved: () => Promise<boolean>
  /** When a healthy broker will have responded. It is omitted if that is unknown. */
  readonly dueAt?: number
}

/**
 * Connects and sends a request. Rejects with `ConnectionError` as soon as another broker has taken over as leader or
 * coordinator. A broker that is merely slow gets the request's full timeout.
 */
export async function unlessMoved<R>(
  { world, options }: Cluster,
  { pool, address, hasMoved, dueAt = Number.POSITIVE_INFINITY }: Watch,
  send: (connection: Connection) => Promise<R>,
): Promise<R> {
  const checkMs = Math.min(CHECK_MS, options.requestTimeoutMs)
  let isOver = false
  const check = async (): Promise<void> => {
    const isMoved = await hasMoved().catch(() => false)
    if (isOver) return
    const problem = `${formatAddress(address)} has not responded, and another broker has taken over from it`
    if (isMoved) return pool.abandon(address, new ConnectionError(problem))
    const overdueMs = world.now() - dueAt
    timer = world.after(overdueMs > 0 && overdueMs < PROMPT_MS ? OVERDUE_CHECK_MS : checkMs, () => void check())
  }
  let timer = world.after(checkMs, () => void check())
  try {
    return await send(await pool.connect(address))
  } finally {
    isOver = true
    timer.cancel()
  }
}

/** A request about partitions that one broker leads, or serves as a follower. */
export interface LeaderRequest {
  readonly pool: ConnectionPool
  readonly leader: number
  readonly partitions: readonly (TopicPartition & { readonly fromFollower?: boolean })[]
  /** How long a healthy leader may hold the request. Default 0. */
  readonly holdsMs?: number
  /** Whether the connection may be closed now that a partition has another leader. By default it may. */
  readonly mayAbandon?: () => boolean
}

/**
 * Sends a request to a partition leader. If the response is overdue, refreshes the metadata, and abandons the request
 * if the leader has changed (see `unlessMoved`). Rejects with `ConnectionError` if the broker is unknown.
 */
export async function sendToLeader<R>(
  cluster: Cluster,
  { pool, leader, partitions, holdsMs = 0, mayAbandon }: LeaderRequest,
  send: (connection: Connection) => Promise<R>,
): Promise<R> {
  const address = cluster.addressOf(leader)
  const dueAt = cluster.world.now() + holdsMs
  const isElsewhere = ({ topic, partition, fromFollower }: LeaderRequest['partitions'][number]): boolean => {
    // Unlike a failed leader, a failed follower gets no successor in the metadata. So give up on a follower after a
    // timeout. The same records can be read from the leader.
    if (fromFollower) return cluster.world.now() > dueAt + PROMPT_MS
    const present = cluster.leader(topic, partition)
    return present >= 0 && formatAddress(cluster.addressOf(present)) !== formatAddress(address)
  }
  const hasMoved = async (): Promise<boolean> => {
    const topics = [...new Set(partitions.map(({ topic }) => topic))]
    const isOverdue = cluster.world.now() > dueAt
    if (isOverdue) cluster.avoid(address)
    if (isOverdue || topics.some((topic) => cluster.isStale(topic))) await cluster.update(topics)
    return partitions.some(isElsewhere) && (mayAbandon?.() ?? true)
  }
  return unlessMoved(cluster, { pool, address, hasMoved, dueAt }, send)
}
