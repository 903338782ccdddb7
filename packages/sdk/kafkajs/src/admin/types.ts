import type { Client } from '@millrace/client'
import type {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  ConfigResourceTypes,
  ConfigSource,
  ResourcePatternTypes,
} from '../constants.ts'
import type { KafkaJSDeleteGroupsError } from '../errors.ts'
import type { CommonEvents, CommonListeners } from '../events.ts'
import type { Logger } from '../logger.ts'
import type { RetryOptions } from '../retry.ts'
import type { PartitionMetadata, PartitionOffset, TopicOffsets, TopicPartitions, Untyped } from '../types.ts'

/** The options of `kafka.admin`. */
export interface AdminConfig {
  /** Overrides the `retry` option of the `Kafka` instance. */
  retry?: RetryOptions
}

/** The event names for `admin.on`. */
export type AdminEvents = CommonEvents<'admin'>

export type Timeout = {
  /** How long the controller may take, in milliseconds. Default: `requestTimeout` for each attempt. */
  timeout?: number
}

type Change = Timeout & {
  /** Checks the request, but changes nothing. */
  validateOnly?: boolean
}

type Group = { groupId: string }

type Operations = {
  /** Describes the running brokers. `controller` is null if the cluster has no controller. */
  describeCluster(): Promise<{
    clusterId: string
    controller: number | null
    brokers: { nodeId: number; host: string; port: number }[]
  }>
  /** The names of all topics, including internal ones. */
  listTopics(): Promise<string[]>
  /** Returns the partitions of the given topics, or of all topics. Rejects if a topic does not exist. */
  fetchTopicMetadata(request?: { topics: string[] }): Promise<{ topics: ITopicMetadata[] }>
  /**
   * Creates the topics that do not exist yet, and waits for their leaders even if `waitForLeaders` is false. Resolves
   * with false if any topic already existed. Rejects with a `KafkaJSAggregateError` for other failures.
   */
  createTopics(request: Change & { topics: ITopicConfig[]; waitForLeaders?: boolean }): Promise<boolean>
  /** Adds partitions. As in kafkajs, the result is undefined despite its type. */
  createPartitions(request: Change & { topicPartitions: ITopicPartitionConfig[] }): Promise<boolean>
  /** Deletes topics with their messages. Rejects if one does not exist. */
  deleteTopics(request: Timeout & { topics: string[] }): Promise<void>
  /**
   * Returns each partition's offsets. `low` is the first offset, and `high` and `offset` are the last stable offset.
   */
  fetchTopicOffsets(topic: string): Promise<(SeekEntry & Record<'low' | 'high', string>)[]>
  /** Returns each partition's first offset at or after the timestamp, or its end offset if there is none. */
  fetchTopicOffsetsByTimestamp(topic: string, timestamp?: number): Promise<SeekEntry[]>
  /** Deletes the records before each offset; `-1` deletes all. */
  deleteTopicRecords(request: TopicOffsets): Promise<void>
  /** Starts partition reassignments, without waiting for them to complete. */
  alterPartitionReassignments(request: Timeout & { topics: PartitionReassignment[] }): Promise<void>
  /** Lists the reassignments in progress, optionally only for the partitions in `topics`. */
  listPartitionReassignments(
    request: Timeout & { topics?: TopicPartitions[] },
  ): Promise<ListPartitionReassignmentsResponse>
  /** The IDs and protocol types of the groups on all brokers. */
  listGroups(): Promise<{ groups: GroupOverview[] }>
  /** The states and members of groups. A group that does not exist has the state `Dead`. */
  describeGroups(groupIds: string[]): Promise<GroupDescriptions>
  /** Deletes empty groups. Rejects with a `KafkaJSDeleteGroupsError` that lists any groups that were not deleted. */
  deleteGroups(groupIds: string[]): Promise<DeleteGroupsResult[]>
  /**
   * Returns a group's committed offsets in `topics` (default: all topics). A partition without a committed offset has
   * `-1`. With `resolveOffsets`, the end offset is committed for such partitions, which requires an empty group.
   */
  fetchOffsets(
    request: Group & { topics?: string[]; resolveOffsets?: boolean },
  ): Promise<{ topic: string; partitions: FetchOffsetsPartition[] }[]>
  /**
   * Commits offsets for a group without members. `-2` is the current start of a partition, and `-1` means no offset.
   */
  setOffsets(request: Group & TopicOffsets): Promise<void>
  /** Commits the current start or end of all partitions, for a group without members. */
  resetOffsets(request: Group & { topic: string; earliest: boolean }): Promise<void>
  /** The settings of topics or brokers, with the source of each value. */
  describeConfigs(request: {
    resources: ResourceConfigQuery[]
    includeSynonyms: boolean
  }): Promise<DescribeConfigResponse>
  /** Replaces all settings of each resource: those that are not named return to their defaults. */
  alterConfigs(request: { resources: IResourceConfig[]; validateOnly: boolean }): Promise<Untyped>
  /** Creates ACLs, and resolves with true. An ACL that exists is not an error. */
  createAcls(request: { acl: AclEntry[] }): Promise<boolean>
  /** The ACLs that match the filter, grouped by their resources. */
  describeAcls(filter: AclFilter): Promise<DescribeAclResponse>
  /** Deletes the ACLs that match any of the filters, and returns them for each filter. */
  deleteAcls(request: { filters: AclFilter[] }): Promise<DeleteAclResponse>
}

export type Request<Name extends keyof Operations> = Parameters<Operations[Name]>[0]
export type Result<Name extends keyof Operations> = Awaited<ReturnType<Operations[Name]>>

/** Describes and changes a cluster. */
export type Admin = Operations &
  CommonListeners<'admin'> & {
    readonly events: AdminEvents
    /** Connects and authenticates. Rejects if no broker can be reached. */
    connect(): Promise<void>
    /** Closes the connections of this admin client. */
    disconnect(): Promise<void>
    /** The logger with the admin client's namespace. */
    logger(): Logger
    /** Returns the underlying `@millrace/client` client, which is closed by `disconnect`. */
    native?(): Client
  }

/** A topic to create. Omitted fields use the broker's defaults. */
export interface ITopicConfig {
  /** The name of the new topic. */
  topic: string
  /** Settings of the topic, such as `cleanup.policy`. Omitted settings use the broker's defaults. */
  configEntries?: IResourceConfigEntry[]
  /** The number of partitions. Default: `num.partitions` of the broker. */
  numPartitions?: number
  /** The number of brokers that store each partition. Default: `default.replication.factor` of the broker. */
  replicationFactor?: number
  /** The brokers of each partition. Use it instead of `numPartitions` and `replicationFactor`. */
  replicaAssignment?: ReplicaAssignment[]
}

/** The brokers of a partition, the preferred leader first. */
export interface ReplicaAssignment {
  partition: number
  replicas: number[]
}

/** A topic that gets more partitions. */
export interface ITopicPartitionConfig {
  /** The topic that gets more partitions. */
  topic: string
  /** The number of partitions that the topic has afterwards. */
  count: number
  /** The brokers of each new partition. */
  assignments?: number[][]
}

/** An existing topic. */
export interface ITopicMetadata {
  name: string
  partitions: PartitionMetadata[]
}

/** The new brokers for partitions of a topic. */
export interface PartitionReassignment {
  topic: string
  partitionAssignment: ReplicaAssignment[]
}

/** A partition that is moving. `replicas` has the old and the new brokers. */
export interface OngoingPartitionReassignment extends Partial<Record<'addingReplicas' | 'removingReplicas', number[]>> {
  partitionIndex: number
  replicas: number[]
}

/** The moving partitions of a topic. */
export type OngoingTopicReassignment = { topic: string; partitions: OngoingPartitionReassignment[] }

/** The topics with moving partitions. */
export type ListPartitionReassignmentsResponse = { topics: OngoingTopicReassignment[] }

/** An offset in a partition. */
export type SeekEntry = PartitionOffset

/** A committed offset. */
export interface FetchOffsetsPartition extends PartitionOffset {
  metadata: string | null
}

/** A group in the list of all groups. */
export type GroupOverview = Group & { protocolType: string }

/** The states of a classic group. */
export type ConsumerGroupState = 'Empty' | `${'Preparing' | 'Completing'}Rebalance` | 'Stable' | 'Dead' | 'Unknown'

/**
 * A member of a group. Use `AssignerProtocol` to decode `memberMetadata` and `memberAssignment`. Both are empty unless
 * the group uses the classic protocol and is stable.
 */
export type MemberDescription = Record<'memberId' | 'clientId' | 'clientHost', string> &
  Record<'memberMetadata' | 'memberAssignment', Buffer>

/** A group with its members. `protocol` is the name of its assigner. */
export type GroupDescription = GroupOverview & {
  state: ConsumerGroupState
  protocol: string
  members: MemberDescription[]
}

/** The groups, in the order of the request. */
export type GroupDescriptions = { groups: GroupDescription[] }

/** The outcome for one group. */
export type DeleteGroupsResult = KafkaJSDeleteGroupsError['groups'][number]

export interface ConfigResource {
  type: ConfigResourceTypes
  /** The name of a topic, or the id of a broker. */
  name: string
}

/** Selects settings of a resource, by default all. */
export interface ResourceConfigQuery extends ConfigResource {
  /** The settings to return. Default: all. */
  configNames?: string[]
}

/** A setting to store. */
export type IResourceConfigEntry = Record<'name' | 'value', string>

/** A resource with the complete set of settings that it should have. */
export interface IResourceConfig extends ConfigResource {
  /** The new settings of the resource. Those that are not named return to their defaults. */
  configEntries: IResourceConfigEntry[]
}

/** A value of a setting, and where it was set. */
export interface ConfigSynonyms {
  configName: string
  /** The setting's value. Despite its type, it is null if the setting is unset or sensitive. */
  configValue: string
  configSource: ConfigSource
}

/** A setting with its effective value. */
export interface ConfigEntries extends ConfigSynonyms, Record<'isDefault' | 'isSensitive' | 'readOnly', boolean> {
  /** With `includeSynonyms`: the values that apply, in order of precedence. */
  configSynonyms: ConfigSynonyms[]
}

type Status = {
  errorCode: number
  /** The broker's explanation of the error, if there is one. */
  errorMessage?: string
}

type Throttled = {
  /** Declared but never set, as in kafkajs. */
  throttleTime: number
}

/** The settings of each resource, in the order of the request. */
export interface DescribeConfigResponse extends Throttled {
  resources: (Required<Status> & {
    resourceType: ConfigResourceTypes
    resourceName: string
    configEntries: ConfigEntries[]
  })[]
}

/** Allows or denies an operation for a principal and host. */
export interface Acl {
  permissionType: AclPermissionTypes
  operation: AclOperationTypes
  /** The principal, such as `User:ann`. */
  principal: string
  /** The address of the client; `*` for all. */
  host: string
}

/** What an ACL applies to. */
export interface AclResource {
  resourceType: AclResourceTypes
  /** Whether the resource name is a literal name or a prefix. */
  resourcePatternType: ResourcePatternTypes
  resourceName: string
}

/** A complete ACL. */
export interface AclEntry extends AclResource, Acl {}

type AclStrings = 'resourceName' | 'principal' | 'host'

/**
 * Selects ACLs. A field matches everything if it is `ANY`. So does an omitted `resourceName`, `principal` or `host`.
 */
export interface AclFilter extends Omit<AclEntry, AclStrings>, Partial<Pick<AclEntry, AclStrings>> {}

/** A resource with its matching ACLs. */
export interface DescribeAclResource extends AclResource {
  acls: Acl[]
}

/** The matching ACLs. Only `resources` is set. */
export interface DescribeAclResponse extends Throttled, Status {
  resources: DescribeAclResource[]
}

/** A deleted ACL. */
export interface MatchingAcl extends AclEntry, Status {}

/** What one filter has deleted. */
export interface DeleteAclFilterResponses extends Status {
  matchingAcls: MatchingAcl[]
}

/** The deleted ACLs, in the order of the filters. */
export interface DeleteAclResponse extends Throttled {
  filterResponses: DeleteAclFilterResponses[]
}
