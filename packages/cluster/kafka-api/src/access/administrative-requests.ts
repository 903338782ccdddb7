import {
  AddRaftVoterApi,
  AlterClientQuotasApi,
  AlterConfigsApi,
  AlterDemotionApi,
  AlterPartitionReassignmentsApi,
  AlterReplicaLogDirsApi,
  AlterShareGroupOffsetsApi,
  AlterUserScramCredentialsApi,
  type Api,
  CreateAclsApi,
  CreatePartitionsApi,
  CreateTopicsApi,
  DebugNodeApi,
  DeleteAclsApi,
  DeleteGroupsApi,
  DeleteRecordsApi,
  DeleteShareGroupOffsetsApi,
  DeleteTopicsApi,
  ElectLeadersApi,
  IncrementalAlterConfigsApi,
  OffsetDeleteApi,
  PruneStateApi,
  RemoveRaftVoterApi,
  UnregisterBrokerApi,
  UpdateFeaturesApi,
  WriteTxnMarkersApi,
  EraseRecordsApi,
} from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'

type Subjects = (request: never) => readonly string[]

function entryFor<Request>(api: Api<Request>, subjects: (request: Request) => readonly string[]): [number, Subjects] {
  return [api.key, subjects]
}

/**
 * For each administrative API, lists the resources that a request changes. Values are omitted because they may be
 * secret.
 */
const SUBJECTS: ReadonlyMap<number, Subjects> = new Map([
  entryFor(CreateTopicsApi, ({ topics }) => topics.map(({ name }) => name)),
  entryFor(DeleteTopicsApi, ({ topics, topicNames }) => [
    ...topics.map(({ name, topicId }) => name ?? topicId),
    ...topicNames,
  ]),
  entryFor(CreatePartitionsApi, ({ topics }) => topics.map(({ name, count }) => `${name} (${count} partitions)`)),
  entryFor(DeleteRecordsApi, ({ topics }) => topics.map(({ name }) => name)),
  entryFor(EraseRecordsApi, ({ topic, id, validateOnly }) => (validateOnly ? [] : [`${topic} (erasure ${id})`])),
  entryFor(DeleteGroupsApi, ({ groupsNames }) => groupsNames),
  entryFor(PruneStateApi, ({ kind, pattern, dryRun, cursor }) => (dryRun || cursor > 0 ? [] : [`${kind} ${pattern}`])),
  entryFor(OffsetDeleteApi, ({ groupId }) => [groupId]),
  entryFor(AlterShareGroupOffsetsApi, ({ groupId }) => [groupId]),
  entryFor(DeleteShareGroupOffsetsApi, ({ groupId }) => [groupId]),
  entryFor(AlterConfigsApi, ({ resources }) => resources.flatMap(describeConfigChanges)),
  entryFor(IncrementalAlterConfigsApi, ({ resources }) => resources.flatMap(describeConfigChanges)),
  entryFor(AlterReplicaLogDirsApi, ({ dirs }) => dirs.map(({ path }) => path)),
  entryFor(ElectLeadersApi, ({ topicPartitions }) => topicPartitions?.map(({ topic }) => topic) ?? ['all partitions']),
  entryFor(AlterPartitionReassignmentsApi, ({ topics }) => topics.map(({ name }) => name)),
  entryFor(CreateAclsApi, ({ creations }) =>
    creations.map((acl) => formatAcl(acl.resourceType, acl.resourceName, acl)),
  ),
  entryFor(DeleteAclsApi, ({ filters }) =>
    filters.map((filter) =>
      formatAcl(filter.resourceTypeFilter, filter.resourceNameFilter, { ...filter, principal: filter.principalFilter }),
    ),
  ),
  entryFor(AlterClientQuotasApi, ({ entries }) =>
    entries.map(({ entity }) => entity.map((part) => `${part.entityType}=${part.entityName ?? '<default>'}`).join(',')),
  ),
  entryFor(AlterUserScramCredentialsApi, ({ deletions, upsertions }) =>
    [...deletions, ...upsertions].map(({ name }) => `User:${name}`),
  ),
  entryFor(WriteTxnMarkersApi, ({ markers }) => markers.map(({ producerId }) => `producer ${producerId}`)),
  entryFor(UpdateFeaturesApi, ({ featureUpdates }) => featureUpdates.map(({ feature }) => feature)),
  entryFor(DebugNodeApi, ({ nodeId, action }) =>
    ['set-level', 'log-requests', 'report', 'start-profile'].includes(action) ? [`${action} on node ${nodeId}`] : [],
  ),
  entryFor(AlterDemotionApi, ({ brokerIds }) => brokerIds.map((id) => `broker ${id}`)),
  entryFor(UnregisterBrokerApi, ({ brokerId }) => [`broker ${brokerId}`]),
  entryFor(AddRaftVoterApi, ({ voterId }) => [`controller ${voterId}`]),
  entryFor(RemoveRaftVoterApi, ({ voterId }) => [`controller ${voterId}`]),
])

/** Returns the resources that an administrative request changes, or an empty list for other requests. */
export function auditSubjects({ key }: Api, request: unknown): readonly string[] {
  return SUBJECTS.get(key)?.(request as never) ?? []
}

interface ChangedConfigs {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly { readonly name: string }[]
}

function describeConfigChanges({ resourceType, resourceName, configs }: ChangedConfigs): string[] {
  const types: Readonly<Record<number, string>> = { 2: 'topic', 4: 'broker', 8: 'the loggers of broker', 32: 'group' }
  return configs.map(({ name }) => `${name} of ${types[resourceType] ?? resourceType} ${resourceName || '<default>'}`)
}

function formatAcl(
  type: number,
  name: string | null,
  entry: { readonly operation: number; readonly permissionType: number; readonly principal: string | null },
): string {
  const word = (numbers: Readonly<Record<string, number>>, number: number): string =>
    Object.entries(numbers).find(([, value]) => value === number)?.[0] ?? String(number)
  const permission = { 2: 'deny', 3: 'allow' }[entry.permissionType] ?? 'any ACL for'
  return `${permission} ${entry.principal ?? 'any principal'} ${word(Operation, entry.operation)} ${word(ResourceType, type)}:${name ?? 'any'}`
}
