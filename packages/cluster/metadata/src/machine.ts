import { ErrorCode } from '@millrace/base'
import { brokerConfigValue, firstProducerId, parseBoolean, parseWhole } from '@millrace/settings'
import type { Random } from '@millrace/base'
import type { Properties } from '@millrace/settings'
import { fenceBroker, heartbeat, registerBroker, epochError, stampDirectories, unregisterBroker } from './brokers.ts'
import { alterReassignments, listReassignments } from './alter-reassignments.ts'
import { alterConfigs, incrementalAlterConfigs } from './configs.ts'
import { balanceLeaders, electLeaders } from './elections.ts'
import { updateFeatures } from './features.ts'
import type { ClusterImage } from './image.ts'
import { succeeded } from './outcome.ts'
import type { MetadataRecord } from './records.ts'
import { replaceLeaders } from './outdated-leaders.ts'
import { alterPartitions, quarantine } from './replicas.ts'
import type { ResponseOf, RequestOf, Decision, RequestKind } from './requests.ts'
import { loginSecret, newLoginSecret } from './login-secret.ts'
import { configRecord } from './snapshot.ts'
import { createAcls, deleteAcls } from './acls.ts'
import { alterQuotas } from './quotas.ts'
import { alterScramCredentials } from './scram-credentials.ts'
import { METADATA_FEATURE } from './security-level.ts'
import { ImageState } from './state.ts'
import { createPartitions, createTopics, deleteTopics } from './topics.ts'

/** The settings of the controller's machine. */
export interface MachineConfig {
  /** For topic ids, and for the choice between brokers that are equally suitable. */
  readonly random: Random
  /** The controller's server.properties as text: the defaults for settings that are not in the metadata. */
  readonly properties: Properties
  /** The maximum number of new partitions in one request; 10,000 by default. */
  readonly maxPartitionsPerRequest?: number
  /** The maximum number of partitions in the cluster; 100,000 by default. All changes after the failure of one broker must fit into one log entry. */
  readonly maxPartitions?: number
}

/** What every request handler gets. */
export interface MachineContext {
  readonly state: ImageState
  readonly config: Required<MachineConfig> & {
    readonly defaultPartitions: number
    readonly defaultReplicationFactor: number
    readonly deleteTopics: boolean
  }
}

/**
 * The controller's decisions as a state machine. `handle` returns the records of a decision and changes nothing; only `replay` changes the
 * state. The records of one `handle` are atomic and must be replayed before the next `handle`. All requests are validated here, so every
 * request gets a response.
 */
export interface ControllerMachine {
  /** The state on which decisions are based. It includes records that are not committed yet. */
  readonly image: ClusterImage
  /** `nowMs` is the wall time, for decisions that expire. There are none yet. */
  handle<K extends RequestKind>(request: RequestOf<K>, nowMs: number): Decision<ResponseOf<K>>
  /** `index` is the index of the log entry with this record. */
  replay(record: MetadataRecord, index: number): void
  /** The state as a snapshot, which an image can load. */
  snapshot(): Uint8Array
}

type Handlers = {
  readonly [K in RequestKind]: (context: MachineContext, request: RequestOf<K>) => Decision<ResponseOf<K>>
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
  stampDirectories,
  fenceBroker,
  unregisterBroker,
  alterPartitions,
  quarantine,
  replaceLeaders,
  alterReassignments,
  listReassignments,
  electLeaders,
  balanceLeaders,
  createAcls,
  deleteAcls,
  alterScramCredentials,
  alterQuotas,
  updateFeatures,
  allocateProducerIds,
}

const PRODUCER_ID_BLOCK = 1000

/** Creates a machine with the state of `from`, which it does not change, or with an empty state. */
export function createControllerMachine(config: MachineConfig, from?: ClusterImage): ControllerMachine {
  const state = from instanceof ImageState ? from.clone() : new ImageState()
  const number = (name: string): number => parseWhole(brokerConfigValue(config.properties, name))
  const context: MachineContext = {
    state,
    config: {
      maxPartitionsPerRequest: 10_000,
      maxPartitions: 100_000,
      ...config,
      defaultPartitions: number('num.partitions'),
      defaultReplicationFactor: number('default.replication.factor'),
      deleteTopics: parseBoolean(brokerConfigValue(config.properties, 'delete.topic.enable')),
    },
  }
  return {
    image: state,
    handle(request, _nowMs) {
      state.seal()
      return HANDLERS[request.kind](context, request)
    },
    replay: (record, index) => state.replay(record, index),
    snapshot: () => state.snapshot(),
  }
}

/** Writes the cluster id and what must be the same on all nodes from the first entry on. Clusters of older releases get the SCRAM salt secret later. */
function formCluster(
  { state, config }: MachineContext,
  { clusterId }: RequestOf<'formCluster'>,
): Decision<ResponseOf<'formCluster'>> {
  if (state.clusterId !== null && state.clusterId !== clusterId)
    return { records: [], response: { error: ErrorCode.INCONSISTENT_CLUSTER_ID, message: null } }
  const secret = loginSecret(state) === null ? [newLoginSecret(config.random)] : []
  if (state.clusterId !== null) return { records: secret, response: succeeded }
  const name = 'min.insync.replicas'
  const records: MetadataRecord[] = [
    { name: 'cluster', value: { clusterId } },
    { name: 'featureLevel', value: { name: METADATA_FEATURE, level: 1 } },
    configRecord({ kind: 'broker', name: '' }, name, brokerConfigValue(config.properties, name)),
    ...secret,
  ]
  return { records, response: succeeded }
}

/** Gives the broker a block of producer ids that no other broker gets. */
function allocateProducerIds(
  { state }: MachineContext,
  { brokerId, brokerEpoch }: RequestOf<'allocateProducerIds'>,
): Decision<ResponseOf<'allocateProducerIds'>> {
  const error = epochError(state.brokers.get(brokerId), brokerEpoch)
  const first = Math.max(state.nextProducerId, firstProducerId(state.configs({ kind: 'broker', name: '' })))
  if (error !== ErrorCode.NONE) return { records: [], response: { error, message: null, first: -1, count: 0 } }
  const nextProducerId = first + PRODUCER_ID_BLOCK
  return {
    records: [{ name: 'producerIds', value: { brokerId, brokerEpoch, nextProducerId } }],
    response: { ...succeeded, first, count: PRODUCER_ID_BLOCK },
  }
}
