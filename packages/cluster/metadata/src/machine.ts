import { ErrorCode, LIMITS } from '@millrace/base'
import { brokerConfigValue, parseBoolean, parseInteger } from '@millrace/settings'
import { termRecords } from './controller-terms.ts'
import { producerIdFloor } from './producer-id-floor.ts'
import {
  fenceBroker,
  fenceBrokers,
  heartbeat,
  registerBroker,
  epochError,
  reportGenerations,
  unregisterBroker,
} from './brokers/brokers.ts'
import { alterReassignments, listReassignments } from './placement/alter-reassignments.ts'
import { CREATED_WITH_BACKUPS } from './tiering/backup-default.ts'
import { balanceReplicas } from './balancer/balancer.ts'
import { alterConfigs, incrementalAlterConfigs } from './configs/configs.ts'
import type { MachineConfig, MachineContext } from './context.ts'
import { addPendingReplicas } from './placement/pending-replicas.ts'
import { balanceLeaders, electLeaders, electLongest, settlePartitions } from './partitions/elections.ts'
import { updateFeatures } from './records/features.ts'
import type { ClusterImage } from './image/image.ts'
import { succeeded } from './outcome.ts'
import type { MetadataRecord } from './records/records.ts'
import { replaceLeaders } from './partitions/outdated-leaders.ts'
import { alterPartitions, quarantine, reportDisks } from './partitions/replicas.ts'
import type { ResponseOf, RequestOf, Decision, RequestKind } from './requests.ts'
import { loginSecret, newLoginSecret } from './security/login-secret.ts'
import { configRecord } from './image/snapshot.ts'
import { createAcls, deleteAcls } from './security/acls.ts'
import { alterQuotas } from './security/quotas.ts'
import { restoreMetadata } from './tiering/restore.ts'
import { alterScramCredentials } from './security/scram-credentials.ts'
import {
  DecisionSplitter,
  hasSplitDecisions,
  runAtomically,
  SPLIT_DECISIONS,
  type SplitDecision,
} from './split-decision.ts'
import { metadataLevel, NEWEST_LEVEL, OLDEST_LEVEL } from './records/levels.ts'
import { ImageState } from './image/state.ts'
import { commitTiers } from './tiering/tier-commits.ts'
import { locateTier } from './tiering/tier-location.ts'
import { createPartitions, createTopics, deleteTopics } from './topics/topics.ts'
import { setDemotion } from './brokers/demotions.ts'
import { setReachability } from './brokers/reachability.ts'
import { beginErasure, reportErasures } from './topics/erasures.ts'

/**
 * The controller's logic as a state machine. `handle` turns a request into a decision: a response and a list of
 * records. It changes nothing; only `replay` changes the state. The records of one decision are atomic and must be
 * replayed before the next `handle`. The machine validates requests itself, and responds even to invalid ones.
 */
export interface ControllerMachine {
  /** The state on which decisions are based. It includes records that are not committed yet. */
  readonly image: ClusterImage
  /** Decides a request. `nowMs` is the wall-clock time, which no decision uses yet. */
  handle<K extends RequestKind>(request: RequestOf<K>, nowMs: number): Decision<ResponseOf<K>>
  /**
   * Like `handle`, but in a large cluster the records are produced in several parts, to limit the work done at a time.
   */
  decide<K extends RequestKind>(request: RequestOf<K>): SplitDecision<ResponseOf<K>>
  /** The number of partitions that decisions have visited, as a measure of their work. */
  readonly visited: number
  /** The number of partitions that prefer this broker as their leader but are led by another broker. */
  displacedLeaders(brokerId: number): number
  /** Applies a record. `index` is the index of the log entry that contains it. */
  replay(record: MetadataRecord, index: number): void
  /** The state as a snapshot, which an image can load. */
  snapshot(): Uint8Array
}

type Handlers = {
  readonly [K in RequestKind]: (
    context: MachineContext,
    request: RequestOf<K>,
  ) => Decision<ResponseOf<K>> | SplitDecision<ResponseOf<K>>
}

const HANDLERS: Handlers = {
  formCluster,
  createTopics,
  deleteTopics,
  createPartitions,
  incrementalAlterConfigs,
  alterConfigs,
  registerBroker,
  heartbeat,
  reportDisks,
  reportGenerations,
  fenceBroker,
  fenceBrokers,
  settlePartitions,
  unregisterBroker,
  setDemotion,
  setReachability,
  alterPartitions,
  quarantine,
  replaceLeaders,
  alterReassignments,
  listReassignments,
  addPendingReplicas,
  electLeaders,
  electLongest,
  balanceLeaders,
  balanceReplicas,
  createAcls,
  deleteAcls,
  alterScramCredentials,
  alterQuotas,
  updateFeatures,
  allocateProducerIds,
  restoreMetadata,
  locateTier,
  commitTiers,
  beginErasure,
  reportErasures,
}

const PRODUCER_ID_BLOCK = 1000
const DEFAULT_FACTOR = 'default.replication.factor'

/** Creates a machine that starts with a copy of the image `from`, or with an empty state. */
export function createControllerMachine(config: MachineConfig, from?: ClusterImage): ControllerMachine {
  const state = from instanceof ImageState ? from.clone() : new ImageState()
  const number = (name: string): number => parseInteger(brokerConfigValue(config.properties, name))
  const splitter = new DecisionSplitter()
  const context: MachineContext = {
    state,
    splitter,
    config: {
      maxPartitionsPerRequest: 10_000,
      ...config,
      maxPartitions: number('max.partitions'),
      defaultPartitions: number('num.partitions'),
      defaultReplicationFactor: config.properties.has(DEFAULT_FACTOR) ? number(DEFAULT_FACTOR) : null,
      deleteTopics: parseBoolean(brokerConfigValue(config.properties, 'delete.topic.enable')),
    },
  }
  return {
    image: state,
    handle(request, _nowMs) {
      splitter.begin(Infinity)
      return runAtomically(dispatch(context, request))
    },
    *decide(request) {
      const splits = hasSplitDecisions(state)
      splitter.begin(splits ? LIMITS.decisionPartitions : Infinity)
      const decision = yield* dispatch(context, request)
      if (splits || state.partitionCount <= LIMITS.undividedPartitions) return decision
      // Append the `SPLIT_DECISIONS` marker, which enables splitting for future decisions. Writing the marker first, in
      // its own log entry, would delay this decision. Whatever the caller checked before calling `decide` could change
      // meanwhile.
      return { ...decision, records: [...decision.records, SPLIT_DECISIONS] }
    },
    get visited() {
      return splitter.visited
    },
    displacedLeaders: (brokerId) => state.displacedFrom(brokerId).size,
    replay: (record, index) => state.replay(record, index),
    snapshot: () => state.snapshot(),
  }
}

function* dispatch<K extends RequestKind>(
  context: MachineContext,
  request: RequestOf<K>,
): SplitDecision<ResponseOf<K>> {
  const decision = HANDLERS[request.kind](context, request)
  return 'records' in decision ? decision : yield* decision
}

/**
 * Initializes a new cluster by writing its id and the state that all nodes must share from the start. For an existing
 * cluster, records the new term.
 *
 * This also migrates a cluster below `OLDEST_LEVEL`. Its old records replay into the same state as new ones, so nothing
 * is rewritten. The migration is therefore one atomic decision, which the next controller repeats if it is lost.
 */
function formCluster(
  { state, config }: MachineContext,
  { clusterId, isFinalized = false, start }: RequestOf<'formCluster'>,
): Decision<ResponseOf<'formCluster'>> {
  if (state.clusterId !== null && state.clusterId !== clusterId)
    return { records: [], response: { error: ErrorCode.INCONSISTENT_CLUSTER_ID, message: null } }
  const secret = loginSecret(state) === null ? [newLoginSecret(config.random)] : []
  if (state.clusterId !== null) {
    const migration = metadataLevel(state) < OLDEST_LEVEL ? [levelRecord(OLDEST_LEVEL)] : []
    const term = start === undefined ? [] : termRecords(state, start, config.random)
    return { records: [...migration, ...secret, ...term], response: succeeded }
  }
  // Without a value in the file, `addPendingReplicas` sets one when the cluster is large enough.
  const name = 'min.insync.replicas'
  const minIsr = config.properties.has(name)
    ? [configRecord({ kind: 'broker', name: '' }, name, brokerConfigValue(config.properties, name))]
    : []
  const records: MetadataRecord[] = [
    levelRecord(isFinalized ? NEWEST_LEVEL : OLDEST_LEVEL),
    { name: 'cluster', value: { clusterId } },
    ...minIsr,
    CREATED_WITH_BACKUPS,
    ...secret,
  ]
  return { records, response: succeeded }
}

function levelRecord(level: number): MetadataRecord {
  return { name: 'finalizedLevel', value: { level } }
}

/** Gives the broker a block of producer ids that no other broker gets. */
function allocateProducerIds(
  { state }: MachineContext,
  { brokerId, brokerEpoch, wallMs }: RequestOf<'allocateProducerIds'>,
): Decision<ResponseOf<'allocateProducerIds'>> {
  const error = epochError(state.brokers.get(brokerId), brokerEpoch)
  const first = producerIdFloor(state, wallMs)
  if (error !== ErrorCode.NONE) return { records: [], response: { error, message: null, first: -1, count: 0 } }
  const nextProducerId = first + PRODUCER_ID_BLOCK
  return {
    records: [{ name: 'producerIds', value: { brokerId, brokerEpoch, nextProducerId } }],
    response: { ...succeeded, first, count: PRODUCER_ID_BLOCK },
  }
}
