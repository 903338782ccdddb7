import { ErrorCode, type World } from '@millrace/base'
import type { ClusterImage, PartitionImage } from '@millrace/metadata'
import { WriteTxnMarkersApi, type WriteTxnMarkersRequest, type WriteTxnMarkersResponse } from '@millrace/protocol'
import type { TransactionMarkers } from '@millrace/transactions'
import type { MetadataRefresh } from '../controller-link/metadata-refresh.ts'
import type { BrokerRequests } from '../coordinators/runtime/broker-requests.ts'

/** A coordinator's request to write the markers of one transaction. */
export interface MarkerRequest extends TransactionMarkers {
  readonly coordinatorEpoch: number
  /** False when this broker is no longer the coordinator. */
  isWanted(): boolean
  /** Called when all markers are committed. */
  done(): void
}

interface PendingMarkers {
  readonly wanted: MarkerRequest
  /** The partitions without a committed marker, by topic. */
  readonly missing: Map<string, Set<number>>
  /** The number of unanswered requests in the current round. */
  open: number
  /**
   * Whether to stop batching this transaction's markers with those of other transactions. It is set when a batched
   * request gets no response, because a single stuck marker can hold up the whole request.
   */
  sendsSeparately: boolean
}

type Marker = WriteTxnMarkersRequest['markers'][number]
/** The partitions of one topic that have the same leader. */
interface MarkedTopic {
  readonly name: string
  readonly partitionIndexes: number[]
}
interface SentMarker {
  readonly pending: PendingMarkers
  readonly marker: Marker
}
type MarkerResult = WriteTxnMarkersResponse['markers'][number]

const RETRY_US = 100_000

/**
 * Sends transaction markers to the partition leaders, retrying in rounds until all are committed. Markers from one
 * event loop turn are batched into one request per leader.
 */
export class MarkerWriter {
  private readonly world: World
  private readonly image: ClusterImage
  private readonly requests: BrokerRequests
  private readonly metadata: MetadataRefresh
  private readonly pendingByKey = new Map<string, PendingMarkers>()
  private due: PendingMarkers[] = []

  // oxlint-disable-next-line max-params -- the parts of the broker that it uses.
  constructor(world: World, image: ClusterImage, requests: BrokerRequests, metadata: MetadataRefresh) {
    this.world = world
    this.image = image
    this.requests = requests
    this.metadata = metadata
  }

  /** Starts writing the markers, unless the same coordinator has already requested them. */
  write(wanted: MarkerRequest): void {
    const key = toKey(wanted)
    const known = this.pendingByKey.get(key)?.wanted
    if (known?.coordinatorEpoch === wanted.coordinatorEpoch && known.isWanted()) return
    const missing = new Map(wanted.partitions.map(({ topic, partitions }) => [topic, new Set(partitions)]))
    const pending = { wanted, missing, open: 0, sendsSeparately: false }
    this.pendingByKey.set(key, pending)
    this.beginRound(pending)
  }

  private beginRound(pending: PendingMarkers): void {
    if (this.due.length === 0) this.world.timers.after(0, () => this.send())
    this.due.push(pending)
  }

  private send(): void {
    const { due } = this
    this.due = []
    const byLeader = new Map<number, SentMarker[]>()
    for (const pending of due) {
      for (const [leader, marker] of this.markersByLeader(pending)) {
        const ofLeader = byLeader.get(leader)
        if (pending.sendsSeparately) this.sendTo(leader, [{ pending, marker }])
        else if (ofLeader === undefined) byLeader.set(leader, [{ pending, marker }])
        else ofLeader.push({ pending, marker })
        pending.open++
      }
      if (pending.open === 0) this.checkUnknown(pending, () => this.endRound(pending))
    }
    for (const [leader, markers] of byLeader) this.sendTo(leader, markers)
  }

  private sendTo(leader: number, markers: readonly SentMarker[]): void {
    const request = { markers: markers.map(({ marker }) => marker) }
    const topics = request.markers.flatMap((marker) => marker.topics.map(({ name }) => name))
    const completed = (response: WriteTxnMarkersResponse | null): void =>
      markers.forEach(({ pending }, at) => this.completed(pending, response?.markers[at] ?? null))
    this.requests.send(leader, WriteTxnMarkersApi, request, completed, topics)
  }

  /** One marker for each leader, with its partitions. */
  private markersByLeader({ wanted, missing }: PendingMarkers): ReadonlyMap<number, Marker> {
    const { producerId, producerEpoch, commit, coordinatorEpoch, raisedEpoch } = wanted
    const markers = new Map<number, Omit<Marker, 'topics'> & { readonly topics: MarkedTopic[] }>()
    for (const [name, partitions] of missing)
      for (const partition of partitions) {
        const known = this.find(name, partition)
        if (known === undefined || known.leader < 0) continue
        const common = { producerId, producerEpoch, transactionResult: commit, coordinatorEpoch }
        const marker = markers.get(known.leader) ?? { ...common, transactionVersion: raisedEpoch ? 2 : 0, topics: [] }
        markers.set(known.leader, marker)
        const last = marker.topics.at(-1)
        if (last?.name === name) last.partitionIndexes.push(partition)
        else marker.topics.push({ name, partitionIndexes: [partition] })
      }
    return markers
  }

  private find(topic: string, partition: number): PartitionImage | undefined {
    return this.image.topicByName(topic)?.partitions[partition]
  }

  /**
   * Handles partitions that are missing from our metadata. They were either deleted or only just created, so we refresh
   * the metadata to find out. A deleted partition needs no marker, but skipping a live partition would block its
   * `read_committed` consumers forever.
   */
  private checkUnknown({ missing }: PendingMarkers, done: () => void): void {
    const unknown = Array.from(missing).flatMap(([topic, partitions]) =>
      Array.from(partitions).flatMap((partition) => (this.find(topic, partition) ? [] : [{ topic, partition }])),
    )
    if (unknown.length === 0) return done()
    this.metadata.refresh((isCurrent) => {
      for (const { topic, partition } of unknown)
        if (isCurrent && this.find(topic, partition) === undefined) missing.get(topic)?.delete(partition)
      done()
    })
  }

  private completed(pending: PendingMarkers, result: MarkerResult | null): void {
    if (result === null) pending.sendsSeparately = true
    for (const { name, partitions } of result?.topics ?? [])
      for (const { partitionIndex, errorCode } of partitions) {
        // INVALID_PRODUCER_EPOCH means that the partition has seen a newer epoch, so the transaction has already ended
        // there.
        const isEnded = errorCode === ErrorCode.NONE || errorCode === ErrorCode.INVALID_PRODUCER_EPOCH
        if (isEnded) pending.missing.get(name)?.delete(partitionIndex)
      }
    if (--pending.open === 0) this.checkUnknown(pending, () => this.endRound(pending))
  }

  private endRound(pending: PendingMarkers): void {
    const { wanted, missing } = pending
    const isDone = [...missing.values()].every(({ size }) => size === 0)
    if (!isDone && wanted.isWanted()) return void this.world.timers.after(RETRY_US, () => this.beginRound(pending))
    if (this.pendingByKey.get(toKey(wanted)) === pending) this.pendingByKey.delete(toKey(wanted))
    if (isDone) wanted.done()
  }
}

function toKey({ producerId, producerEpoch }: MarkerRequest): string {
  return `${producerId}/${producerEpoch}`
}
