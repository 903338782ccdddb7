import type { Accepted, PeerHandler, PeerStream, Refusal, Uuid, World } from '@millrace/base'
import { Hello, OffsetsRequest, OffsetsResponse, RpcDecodeError } from '@millrace/rpc'
import { findPeerAddress } from '../controller-link/listener-names.ts'
import type { Membership } from '../controller-link/membership.ts'
import { RoutedStream } from '../relay/routed-stream.ts'
import type { ReplicaSlots } from '../replicas/replica-slots.ts'
import type { FirstRecords } from './first-records.ts'
import { leaderBounds, type LogBounds } from './log-bounds.ts'

/** The timeout for a leader's response. After a timeout, the next scan tries again. */
const TIMEOUT_US = 2_000_000

export interface PartitionId {
  readonly topicId: Uuid
  readonly partition: number
}

export interface OffsetStreamsDeps {
  readonly world: World
  readonly membership: Membership
  readonly slots: ReplicaSlots
}

/** A partition with the offsets that groups have committed for it. */
export interface RequestedPartition extends PartitionId {
  readonly offsets: readonly number[]
}

/** A range of offsets that contains no readable records. */
export interface Skip {
  readonly from: number
  readonly to: number
}

/**
 * Receives a partition's log bounds. `skips` lists offset ranges without readable records. It is absent if the bounds
 * come from a local replica.
 */
export type BoundsFound = (id: PartitionId, bounds: LogBounds & { readonly skips?: readonly Skip[] }) => void

/**
 * Requests log bounds from a partition leader over a one-off stream. Calls `found` for each result and then `done`
 * once, even after a failure. The returned function cancels the request and both callbacks.
 */
export function queryLeader(
  { world, membership }: OffsetStreamsDeps,
  leaderId: number,
  partitions: readonly RequestedPartition[],
  { found, done }: { readonly found: BoundsFound; readonly done: () => void },
): () => void {
  const { timers, log } = world
  const hello = membership.replicationHello()
  const address = findPeerAddress(membership.image, leaderId)
  let isDone = false
  let stream: PeerStream | null = null
  const end = (reason: string): void => {
    isDone = true
    timer.cancel()
    stream?.close(reason)
  }
  const finish = (reason: string): void => {
    if (isDone) return
    end(reason)
    done()
  }
  const reachable = hello !== null && address !== null
  const timer = timers.after(reachable ? TIMEOUT_US : 0, () => finish('no response'))
  if (!reachable) return () => end('given up')
  const handler: PeerHandler = {
    opened: () => {},
    frame: (bytes) => {
      if (isDone) return
      try {
        for (const { topicId, partition, ...bounds } of OffsetsResponse.decode(bytes).partitions)
          found({ topicId, partition }, bounds)
      } catch (error) {
        if (!(error instanceof RpcDecodeError)) throw error
        log.error({ leader: leaderId, error }, 'cannot decode the offsets that a leader sent')
      }
      finish('completed')
    },
    drained: () => {},
    closed: () => finish('closed'),
  }
  stream = new RoutedStream(
    { world, membership },
    { to: address, lane: 'control', hello: { ...hello, purpose: 'offsets' } },
    handler,
  )
  stream.send(OffsetsRequest.encode({ partitions }))
  return () => end('given up')
}

interface OffsetServerDeps extends OffsetStreamsDeps {
  readonly firstRecords: FirstRecords
}

/** Serves log bounds requests for the partitions that this broker leads. */
export function acceptOffsetRequests(deps: OffsetServerDeps, hello: Hello, stream: PeerStream): Accepted | Refusal {
  const own = deps.membership.replicationHello()
  if (own === null) return { refused: 'this broker is not registered yet' }
  if (hello.clusterId !== own.clusterId) return { refused: `another cluster: ${hello.clusterId}` }
  const handler: PeerHandler = {
    opened: () => {},
    frame: (bytes) => {
      try {
        stream.send(OffsetsResponse.encode({ partitions: buildResponse(deps, OffsetsRequest.decode(bytes)) }))
      } catch (error) {
        if (!(error instanceof RpcDecodeError)) throw error
        deps.world.log.error({ broker: hello.nodeId, error }, 'cannot decode a request for offsets: closing the stream')
        stream.close('protocol violation')
      }
    },
    drained: () => {},
    closed: () => {},
  }
  return { hello: Hello.encode({ ...own, purpose: 'offsets' }), handler }
}

function buildResponse(
  { slots, firstRecords }: OffsetServerDeps,
  { partitions }: OffsetsRequest,
): OffsetsResponse['partitions'] {
  return partitions.flatMap(({ topicId, partition, offsets }) => {
    const replica = slots.local(topicId, partition)
    const bounds = leaderBounds(replica)
    if (replica === null || bounds === null) return []
    // If a committed offset is below the log start, search from the log start too, because the group will resume there.
    const starts = offsets.some((offset) => offset < bounds.logStart) ? [...offsets, bounds.logStart] : offsets
    const skips = starts.map((from) => ({ from, to: firstRecords.from(replica, from) }))
    return [{ topicId, partition, ...bounds, skips: skips.filter(({ from, to }) => to > from) }]
  })
}
