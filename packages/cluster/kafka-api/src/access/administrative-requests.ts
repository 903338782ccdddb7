import {
  AddRaftVoterApi,
  AlterClientQuotasApi,
  AlterConfigsApi,
  AlterPartitionReassignmentsApi,
  AlterReplicaLogDirsApi,
  AlterShareGroupOffsetsApi,
  AlterUserScramCredentialsApi,
  type Api,
  CreateAclsApi,
  CreatePartitionsApi,
  CreateTopicsApi,
  DeleteAclsApi,
  DeleteGroupsApi,
  DeleteRecordsApi,
  DeleteShareGroupOffsetsApi,
  DeleteTopicsApi,
  ElectLeadersApi,
  IncrementalAlterConfigsApi,
  OffsetDeleteApi,
  RemoveRaftVoterApi,
  UnregisterBrokerApi,
  UpdateFeaturesApi,
  WriteTxnMarkersApi,
} from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'

type Subjects = (request: never) => readonly string[]

function of<Request>(api: Api<Request>, subjects: (request: Request) => readonly string[]): [number, Subjects] {
  return [api.key, subjects]
}

/** What each administrative request changes, without values, which may be secret. */
const SUBJECTS: ReadonlyMap<number, Subjects> = new Map([
  of(CreateTopicsApi, ({ topics }) => topics.map(({ name }) => name)),
  of(DeleteTopicsApi, ({ topics, topicNames }) => [
    ...topics.map(({ name, topicId }) => name ?? topicId),
    ...topicNames,
  ]),
  of(CreatePartitionsApi, ({ topics }) => topics.map(({ name, count }) => `${name} (${count} partitions)`)),
  of(DeleteRecordsApi, ({ topics }) => topics.map(({ name }) => name)),
  of(DeleteGroupsApi, ({ groupsNames }) => groupsNames),
  of(OffsetDeleteApi, ({ groupId }) => [groupId]),
  of(AlterShareGroupOffsetsApi, ({ groupId }) => [groupId]),
  of(DeleteShareGroupOffsetsApi, ({ groupId }) => [groupId]),
  of(AlterConfigsApi, ({ resources }) => resources.flatMap(configsOf)),
  of(IncrementalAlterConfigsApi, ({ resources }) => resources.flatMap(configsOf)),
  of(AlterReplicaLogDirsApi, ({ dirs }) => dirs.map(({ path }) => path)),
  of(ElectLeadersApi, ({ topicPartitions }) => topicPartitions?.map(({ topic }) => topic) ?? ['all partitions']),
  of(AlterPartitionReassignmentsApi, ({ topics }) => topics.map(({ name }) => name)),
  of(CreateAclsApi, ({ creations }) => creations.map((one) => aclText(one.resourceType, one.resourceName, one))),
  of(DeleteAclsApi, ({ filters }) =>
    filters.map((one) =>
      aclText(one.resourceTypeFilter, one.resourceNameFilter, { ...one, principal: one.principalFilter }),
    ),
  ),
  of(AlterClientQuotasApi, ({ entries }) =>
    entries.map(({ entity }) => entity.map((one) => `${one.entityType}=${one.entityName ?? '<default>'}`).join(',')),
  ),
  of(AlterUserScramCredentialsApi, ({ deletions, upsertions }) =>
    [...deletions, ...upsertions].map(({ name }) => `User:${name}`),
  ),
  of(WriteTxnMarkersApi, ({ markers }) => markers.map(({ producerId }) => `producer ${producerId}`)),
  of(UpdateFeaturesApi, ({ featureUpdates }) => featureUpdates.map(({ feature }) => feature)),
  of(UnregisterBrokerApi, ({ brokerId }) => [`broker ${brokerId}`]),
  of(AddRaftVoterApi, ({ voterId }) => [`controller ${voterId}`]),
  of(RemoveRaftVoterApi, ({ voterId }) => [`controller ${voterId}`]),
])

/** What an administrative request changes; nothing for other requests. */
export function subjectsOf({ key }: Api, request: unknown): readonly string[] {
  return SUBJECTS.get(key)?.(request as never) ?? []
}

interface ChangedConfigs {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly { readonly name: string }[]
}

function configsOf({ resourceType, resourceName, configs }: ChangedConfigs): string[] {
  const types: Readonly<Record<number, string>> = { 2: 'topic', 4: 'broker', 32: 'group' }
  return configs.map(({ name }) => `${name} of ${types[resourceType] ?? resourceType} ${resourceName || '<default>'}`)
}

function aclText(
  type: number,
  name: string | null,
  entry: { readonly operation: number; readonly permissionType: number; readonly principal: string | null },
): string {
  const word = (numbers: Readonly<Record<string, number>>, number: number): string =>
    Object.entries(numbers).find(([, value]) => value === number)?.[0] ?? String(number)
  const permission = { 2: 'deny', 3: 'allow' }[entry.permissionType] ?? 'any ACL for'
  return `${permission} ${entry.principal ?? 'any principal'} ${word(Operation, entry.operation)} ${word(ResourceType, type)}:${name ?? 'any'}`
}
