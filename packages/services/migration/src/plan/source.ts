import { ErrorCode } from '@millrace/base'
import {
  type Acl,
  type Client,
  type ClientQuotas,
  type ConfigEntry,
  type GroupListing,
  KafkaError,
} from '@millrace/client'
import { listAcls } from '../authorization.ts'
import { outcomes } from '../clusters.ts'
import { GROUPS_WITH_OFFSETS, isUnnamed } from '../follow/groups.ts'
import { isUnsupported } from '../move/identity.ts'
import { noteForNames, attentionNote, blockingNote, type PlanNote } from './notes.ts'

/** What is known about the source apart from its topics. A field is null if the source does not report it. */
export interface SourceView {
  readonly hosts: readonly string[]
  /** The settings of one source broker. */
  readonly settings: readonly ConfigEntry[] | null
  readonly acls: readonly Acl[] | 'no authorizer' | null
  readonly quotas: readonly ClientQuotas[] | null
  readonly groups: readonly GroupListing[] | null
  readonly scramUsers: number | null
  /** The groups that have settings of their own. */
  readonly configuredGroups: readonly string[]
  /** A note for each field that could not be read. */
  readonly notes: readonly PlanNote[]
}

/**
 * An API that the migration needs from the source. The entry also gives the first Kafka version with that API, and what
 * happens if the source lacks it.
 */
type RequiredApi = readonly [api: string, since: string, note: typeof attentionNote, consequence: string]

const REQUIRED_APIS = {
  settings: ['DescribeConfigs', '1.1', attentionNote, 'the settings of its brokers were not compared'],
  acls: ['DescribeAcls', '2.0', attentionNote, 'its ACLs are not copied'],
  quotas: ['DescribeClientQuotas', '2.6', attentionNote, 'its quotas are not copied'],
  groups: ['ListGroups', '0.9', blockingNote, 'the offsets of its groups cannot be copied'],
  users: ['DescribeUserScramCredentials', '2.7', attentionNote, 'it is unknown whether it has SCRAM users'],
} satisfies Record<string, RequiredApi>

/**
 * Inspects the source by trying each request, because managed services lack or reject some APIs regardless of version.
 */
export async function inspectSource(source: Client): Promise<SourceView> {
  const { admin } = source
  const notes: PlanNote[] = []
  const request = <T>(need: RequiredApi, call: Promise<T>): Promise<T | null> =>
    call.catch((error: Error) => {
      notes.push(withoutResponse(need, error))
      return null
    })
  const { brokers } = await admin.describeCluster()
  return {
    hosts: brokers.map(({ host }) => host),
    settings: await request(REQUIRED_APIS.settings, admin.brokerConfigs(brokers[0]?.id ?? 0)),
    acls: await request(
      REQUIRED_APIS.acls,
      listAcls(source).then((acls) => acls ?? ('no authorizer' as const)),
    ),
    quotas: await request(REQUIRED_APIS.quotas, admin.quotas.list()),
    groups: await request(REQUIRED_APIS.groups, admin.groups.list()),
    scramUsers: (await request(REQUIRED_APIS.users, admin.scram.list()))?.length ?? null,
    // Kafka before 4.1 cannot list group configs.
    configuredGroups: (await admin.configs.resources(['group']).catch(() => [])).map(({ name }) => name),
    notes,
  }
}

/**
 * Reports groups whose offsets the user may not read, because there is no way to tell whether those groups use the
 * mirrored topics. Describe on the cluster is enough to list all groups, but not to read their offsets.
 */
export async function closedGroups({ admin }: Client, { groups }: SourceView): Promise<readonly PlanNote[]> {
  const ids = (groups ?? [])
    .filter((group) => !isUnnamed(group))
    .filter(({ type }) => type === '' || GROUPS_WITH_OFFSETS.includes(type.toLowerCase()))
    .map(({ groupId }) => groupId)
  const offsets = await outcomes(admin.groups.offsetsOfAll(ids))
  const isDenied = (outcome: unknown): boolean =>
    outcome instanceof KafkaError && outcome.code === ErrorCode.GROUP_AUTHORIZATION_FAILED
  return noteForNames(
    ids.filter((_, at) => isDenied(offsets[at])),
    (list) =>
      blockingNote(
        `The source does not show the offsets of these groups, so promote would fail: ${list}.`,
        'Give its user Describe on all groups.',
      ),
  )
}

function withoutResponse([api, since, note, consequence]: RequiredApi, error: Error): PlanNote {
  if (isUnsupported(error))
    return note(`The source lacks the API ${api}, which Apache Kafka has since ${since}, so ${consequence}.`)
  const isDenied = error instanceof KafkaError && error.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  const stopsPromotion = api === REQUIRED_APIS.acls[0] || (isDenied && api === REQUIRED_APIS.quotas[0])
  return note(
    `The source did not respond to ${api}, so ${consequence}${stopsPromotion ? ' and promote would fail' : ''}: ${error.message}`,
    isDenied ? 'Give its user Describe and DescribeConfigs on the cluster.' : null,
  )
}
