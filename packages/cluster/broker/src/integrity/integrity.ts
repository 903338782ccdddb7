import { ErrorCode } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { VerifyReplicasRequest, VerifyReplicasResponse } from '@millrace/protocol'
import { brokerConfigValue, parseInteger } from '@millrace/settings'
import { findDonation } from '@millrace/storage'
import type { BrokerRequests } from '../coordinators/runtime/broker-requests.ts'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { BrokerEnv } from '../env.ts'
import type { BrokerReplica } from '../replicas/replica.ts'
import type { ReplicaSlots } from '../replicas/replica-slots.ts'
import { brokerProperties } from '../replicas/topic-settings.ts'
import type { RemoteReads } from '../tiering/remote-reads.ts'
import { CheckReplicaApi, ReadForRepairApi } from './peer-apis.ts'
import { Peers } from './peers.ts'
import { Repairs, type RepairsDeps } from './repairs.ts'
import { RetiredLogs } from './retired-logs.ts'
import { Scrubber } from './scrubber.ts'
import type { BrokerIntegrity, IntegrityStatus } from './types.ts'
import type { ComparedRange } from './verification.ts'
import { Verifications } from './verifications.ts'

type ReplicaReport = Omit<VerifyReplicasResponse['partitions'][number], 'partition'>

const MAX_ID_LENGTH = 64
const LISTED_DAMAGE = 20
/** Half of the largest frame between brokers. */
const PIECE_BYTES = 8 * 1024 * 1024
const NO_REPORT: ReplicaReport = {
  unavailable: null,
  unchangedFrom: 0,
  highWatermark: 0,
  isDone: false,
  checkedBytes: 0,
  totalBytes: 0,
  repairedSegments: 0,
  rebuiltIndexes: 0,
  damage: [],
  digests: [],
}

export interface IntegrityDeps {
  readonly image: ClusterImage
  readonly slots: ReplicaSlots
  readonly directories: LogDirectories
  readonly requests: BrokerRequests
  readonly remote: RemoteReads | null
  readonly backups: RepairsDeps['backups']
  readonly erasures: RepairsDeps['erasures']
}

/** Builds the parts that find and repair damage, and serves their requests. See docs/internals/scrubbing.md. */
export class Integrity implements BrokerIntegrity {
  readonly repairs: Repairs
  readonly retired: RetiredLogs
  private readonly env: BrokerEnv
  private readonly deps: IntegrityDeps
  private readonly scrubbers: ReadonlyMap<LogDirectory, Scrubber>
  private readonly verifications: Verifications

  constructor(env: BrokerEnv, deps: IntegrityDeps) {
    const { image, slots, directories, requests, remote, backups, erasures } = deps
    const { intervalMs } = this
    this.env = env
    this.deps = deps
    const peers = new Peers(env, image, requests)
    const repairs = (this.repairs = new Repairs(env, { slots, peers, remote, backups, erasures }))
    this.retired = new RetiredLogs(env, { image, directories, peers })
    this.scrubbers = new Map(
      directories.list.map((directory) => [directory, new Scrubber(env, { directory, slots, repairs, intervalMs })]),
    )
    this.verifications = new Verifications(env, {
      image,
      slots,
      repairs,
      checked: (directory, log, beganMs) => this.scrubbers.get(directory)?.checked(log, beganMs),
    })
    this.servePeers()
  }

  start(): void {
    for (const [{ failure }, scrubber] of this.scrubbers) if (failure === null) scrubber.start()
  }

  imageChanged(): void {
    this.retired.imageChanged()
    for (const scrubber of this.scrubbers.values()) scrubber.settingsChanged()
  }

  stop(): void {
    for (const part of [this.repairs, this.retired, this.verifications, ...this.scrubbers.values()]) part.stop()
  }

  status(): IntegrityStatus {
    const { world, counters } = this.env
    const { damaged, recent } = this.repairs
    const oldestMs = Math.min(...Array.from(this.scrubbers.values(), ({ oldestCheckMs }) => oldestCheckMs))
    return {
      intervalMs: this.intervalMs(),
      oldestCheckAgeMs: Math.max(0, world.clock.wallMs() - oldestMs),
      repairedSegments: counters.repairedSegments,
      damagedSegments: damaged.length,
      retiredLogs: this.retired.size,
      damaged: damaged
        .slice(0, LISTED_DAMAGE)
        .map(({ topic, partition, offset, below }) => ({ topic, partition, offset, below })),
      repaired: recent.map(({ atUs, ...segment }) => ({
        ...segment,
        ageMs: (world.clock.monotonicUs() - atUs) / 1000,
      })),
    }
  }

  verify({ topic: name, id, partitions }: VerifyReplicasRequest): VerifyReplicasResponse {
    const { image, slots } = this.deps
    const topic = image.topicByName(name)
    if (topic === null) return { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: null, partitions: [] }
    if (id.length > MAX_ID_LENGTH || partitions.length > topic.partitions.length)
      return {
        errorCode: ErrorCode.INVALID_REQUEST,
        errorMessage: 'The ID is too long, or a partition is named twice.',
        partitions: [],
      }
    const reports = partitions.map(({ partition, ...range }) => {
      const replica = slots.local(topic.id, partition)
      if (replica !== null && !replica.directory.stalled) return { partition, ...this.report(replica, id, range) }
      const state = replica === null ? (slots.get(topic.id, partition)?.phase ?? 'removed') : 'stalled disk'
      return { partition, ...NO_REPORT, unavailable: `the replica is out of service (${state})` }
    })
    return { errorCode: ErrorCode.NONE, errorMessage: null, partitions: reports }
  }

  private report(replica: BrokerReplica, id: string, range: ComparedRange): ReplicaReport {
    const { log, directory, machine } = replica
    const { erasures, image } = this.deps
    const verification = id === '' ? undefined : this.verifications.poll(replica, id, range)
    // Replicas erase at different times, but end up with the same batches.
    const sinceIndex = verification ? (verification.metadataIndex ??= image.index) : image.index
    const isErasing = (erasures.topics.get(log.topicId)?.logsCleanIndex ?? 0) > sinceIndex
    const bounds = {
      unchangedFrom: Math.max(log.logStart, log.compactionMark.endOffset, isErasing ? erasures.endIn(log) : 0),
      highWatermark: Math.min(machine.highWatermark, log.endOffset),
      totalBytes: log.sizeBytes,
    }
    if (verification === undefined) return { ...NO_REPORT, ...bounds }
    if (verification === null)
      return { ...NO_REPORT, unavailable: 'too many verifications of this replica are running' }
    if (verification.problem !== null) return { ...NO_REPORT, unavailable: verification.problem }
    const { isDone, checkedBytes, repairedSegments, rebuiltIndexes } = verification
    const why = this.repairs.of(log)?.failure?.reason ?? 'its repair is in progress'
    const known = directory.logs.integrity(log).damage.map((found) => ({ ...found, reason: `${found.reason}; ${why}` }))
    const damage = [...verification.recurring, ...known].slice(0, LISTED_DAMAGE)
    const digests = isDone ? [...(verification.digests ?? [])] : []
    return { ...bounds, unavailable: null, isDone, checkedBytes, repairedSegments, rebuiltIndexes, damage, digests }
  }

  private servePeers(): void {
    const { slots, requests, directories } = this.deps
    requests.serve(ReadForRepairApi, (request, respond) => {
      const found = slots.local(request.topicId, request.partition) ?? this.retired.find(request)
      const usable = directories.list.filter(({ stalled, failure }) => !stalled && failure === null)
      const donors = usable.map(({ logs }) => logs.strays.donor(request))
      if (found !== undefined && usable.includes(found.directory))
        donors.unshift(found.directory.logs.integrity(found.log).donate)
      findDonation(donors, request, (result) => {
        const needsRepair = found !== undefined && this.repairs.of(found.log) !== undefined
        if (result === null) return respond({ needsRepair, donation: null })
        const { batches, ...state } = result.donation
        const piece = batches.subarray(request.skipBytes, request.skipBytes + PIECE_BYTES)
        respond({ needsRepair, donation: { ...state, batches: piece, totalBytes: batches.length } })
      })
    })
    requests.serve(CheckReplicaApi, ({ topicId, partition, id }, respond) => {
      const replica = slots.local(topicId, partition)
      if (replica === null || !replica.image.isr.includes(this.env.config.nodeId)) return respond({ isIntact: false })
      const verification = this.verifications.poll(replica, id, { from: 0, below: 0 })
      const hasPassed = verification?.isDone === true && verification.recurring.length === 0
      respond({ isIntact: hasPassed && this.repairs.of(replica.log) === undefined })
    })
  }

  private readonly intervalMs = (): number => {
    const { nodeId, properties } = this.env.config
    return parseInteger(
      brokerConfigValue(brokerProperties(this.deps.image, nodeId, properties), 'log.scrub.interval.ms'),
    )
  }
}
