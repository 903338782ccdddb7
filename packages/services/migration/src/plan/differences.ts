import type { ConfigEntry } from '@millrace/client'
import { AUTHORIZER_CLASSES, BROKER_KEYS, parseBoolean, parseList, type Properties } from '@millrace/settings'
import { GROUPS_WITH_OFFSETS, isUnnamed, UNNAMED_GROUP } from '../follow/groups.ts'
import { toValueMap } from '../move/moved-topics.ts'
import { noteForNames, attentionNote, type PlanNote } from './notes.ts'
import type { SourceView } from './source.ts'

/** What is known about the source, plus the settings of one broker of this cluster. */
interface Compared extends SourceView {
  readonly here: Properties
  readonly prefix: string
}

const EVERYONE = 'allow.everyone.if.no.acl.found'
/** Broker settings that are visible to clients and have no topic-level override. */
const NOTICED = [
  'auto.create.topics.enable',
  'default.replication.factor',
  'delete.topic.enable',
  'group.max.session.timeout.ms',
  'group.max.size',
  'group.min.session.timeout.ms',
  'log.cleaner.enable',
  'num.partitions',
  'offset.metadata.max.bytes',
  'offsets.retention.minutes',
  'producer.id.expiration.ms',
  'socket.request.max.bytes',
  'ssl.principal.mapping.rules',
  'transaction.max.timeout.ms',
  'transactional.id.expiration.ms',
]
/** Settings that name Java classes, which this cluster cannot run. */
const PLUGINS = [
  'alter.config.policy.class.name',
  'authorizer.class.name',
  'client.quota.callback.class',
  'create.topic.policy.class.name',
  'principal.builder.class',
]
const MSK_HOST = /\.kafka(-serverless)?\.[a-z0-9-]+\.amazonaws\.com(\.cn)?$/
const IAM = /AWS_MSK_IAM|software\.amazon\.msk\.auth\.iam|\bCLIENT_IAM/i
/**
 * The client IDs of the quotas that can apply to the migration. By default, brokers connect as `millrace-migration` and
 * commands as `millrace-migrate`. Quotas without a specific client ID can apply too.
 */
const OWN_CLIENT_IDS: readonly unknown[] = [undefined, null, 'millrace-migration', 'millrace-migrate']

/** Returns notes on everything other than topics that is not migrated, or behaves differently here. */
export function differences(both: Compared): readonly PlanNote[] {
  return [checkAcls, checkDefaultAccess, checkUsers, checkBrokers, checkGroups, checkQuotas].flatMap((of) => of(both))
}

function hasAuthorizer(here: Properties): boolean {
  return (here.get('authorizer.class.name') ?? '') !== ''
}

function checkAcls({ acls, here, prefix }: Compared): readonly PlanNote[] {
  if (acls === null || acls === 'no authorizer' || here.size === 0) return []
  if (!hasAuthorizer(here))
    return [
      attentionNote(
        `The source has access control (ACLs: ${acls.length}), but this cluster has none, so every client has full access.`,
        'Set authorizer.class.name on all nodes.',
      ),
    ]
  const isByName = acls.some(({ resourceType, resourceName }) => resourceType === 'topic' && resourceName !== '*')
  if (prefix === '' || !isByName) return []
  return [
    attentionNote(
      `ACLs keep the topic names of the source, so they do not apply to the copies with the prefix ${prefix}`,
      'Add ACLs for the copies: millrace acl add',
    ),
  ]
}

/**
 * Compares how the two clusters treat clients that have no ACL. The result can be uncertain, because Apache Kafka
 * reveals only whether its authorizer settings are set, not their values.
 */
function checkDefaultAccess({ acls, settings, hosts, here }: Compared): readonly PlanNote[] {
  if (!hasAuthorizer(here)) return []
  const isOpenHere = parseBoolean(here.get(EVERYONE) ?? '')
  const fix = `Add ACLs for them, or set ${EVERYONE}=true on all nodes.`
  const refused = 'clients without an ACL would be denied here'
  if (acls === 'no authorizer')
    return isOpenHere ? [] : [attentionNote(`The source has no access control, so ${refused}.`, fix)]
  const entry = settings?.find(({ name }) => name === EVERYONE)
  const isMsk = hosts.some((host) => MSK_HOST.test(host))
  const isUnknown = entry === undefined ? settings === null || isMsk : entry.value === null
  const notes = checkSuperUsers(settings ?? [], here)
  if (isUnknown) {
    const risk = isOpenHere
      ? 'If it is false, clients have more access here'
      : `If it is true, as on Amazon MSK, ${refused}`
    return [
      attentionNote(`The source does not show its value of ${EVERYONE}. ${risk}.`, isOpenHere ? null : fix),
      ...notes,
    ]
  }
  if (parseBoolean(entry?.value ?? '') === isOpenHere) return notes
  const note = isOpenHere
    ? attentionNote(
        `Only this cluster has ${EVERYONE}=true, so any user can access resources that have no ACL.`,
        'Remove it on all nodes.',
      )
    : attentionNote(`The source has ${EVERYONE}=true, so ${refused}.`, fix)
  return [note, ...notes]
}

function checkSuperUsers(settings: readonly ConfigEntry[], here: Properties): readonly PlanNote[] {
  const value = settings.find(({ name }) => name === 'super.users')?.value
  const fix = 'Add those that applications use to super.users on all nodes, or give them ACLs.'
  if (value === null)
    return [attentionNote('The source has super.users, which it does not show. They are not copied.', fix)]
  const usersIn = (text = ''): string[] => text.split(';').flatMap((user) => user.trim() || [])
  const own = usersIn(here.get('super.users'))
  return noteForNames(
    usersIn(value).filter((user) => !own.includes(user)),
    (list) => attentionNote(`These super users of the source are not super users here: ${list}.`, fix),
  )
}

function checkUsers({ settings, hosts, scramUsers }: Compared): readonly PlanNote[] {
  const given = (settings ?? []).filter(({ source }) => source !== 'default')
  const has = (rule: RegExp): boolean => given.some(({ name, value }) => rule.test(`${name}=${value ?? ''}`))
  const isMsk = hosts.some((host) => MSK_HOST.test(host))
  const instead = 'Give these applications SCRAM users, certificates or OAUTHBEARER tokens, and ACLs.'
  const notes: PlanNote[] = []
  if (isMsk || has(IAM))
    notes.push(
      attentionNote(
        'Clients that use IAM authentication (AWS_MSK_IAM) at the source cannot authenticate here, and IAM policies are not copied.',
        instead,
      ),
    )
  if (has(/sasl\.enabled\.mechanisms=.*GSSAPI/))
    notes.push(attentionNote('Clients that use Kerberos (GSSAPI) at the source cannot authenticate here.', instead))
  if (has(/^delegation\.token\.(secret|master)\.key=/))
    notes.push(attentionNote('The delegation tokens of the source are not valid here.', instead))
  if (has(/sasl\.enabled\.mechanisms=.*(PLAIN|OAUTHBEARER)/))
    notes.push(
      attentionNote(
        'The users that the source accepts with PLAIN or OAUTHBEARER are not copied.',
        'Configure them here, too.',
      ),
    )
  if ((scramUsers ?? 0) > 0) {
    const isZooKeeper = has(/^zookeeper\.connect=./) && !has(/^process\.roles=./)
    const dump = isZooKeeper ? 'what kafka-configs.sh --zookeeper prints' : 'a dump of its metadata log'
    const fix = isMsk
      ? 'Set the passwords that AWS Secrets Manager has for them: millrace user add'
      : `Import them from ${dump}: millrace user import`
    notes.push(attentionNote(`The source has SCRAM users (${scramUsers}), whose passwords no client can read.`, fix))
  }
  return notes
}

function checkBrokers({ settings, here }: Compared): readonly PlanNote[] {
  const theirs = toValueMap(settings ?? [])
  const different = NOTICED.flatMap((name) => {
    const [there, own] = [theirs.get(name), here.get(name)]
    const isSame = there === undefined || own === undefined || parseList(there).join() === parseList(own).join()
    return isSame ? [] : `${name} is ${there} at the source and ${own} here`
  })
  const plugins = PLUGINS.flatMap((name) => {
    const value = theirs.get(name) ?? ''
    const isBuiltIn = ['', BROKER_KEYS.get(name)?.default, ...AUTHORIZER_CLASSES].includes(value)
    return isBuiltIn ? [] : `${name}=${value}`
  })
  const notes: PlanNote[] = []
  if (different.length > 0)
    notes.push(
      attentionNote(
        `These settings of brokers are not copied: ${different.join('; ')}.`,
        'Set those on which applications rely on all nodes.',
      ),
    )
  if (plugins.length > 0)
    notes.push(attentionNote(`These plugins of the source do not apply here: ${plugins.join(', ')}.`))
  return notes
}

function checkGroups({ groups, configuredGroups }: Compared): readonly PlanNote[] {
  const idsOf = (test: (type: string) => boolean): string[] =>
    (groups ?? []).filter(({ type }) => test(type.toLowerCase())).map(({ groupId }) => groupId)
  return [
    ...noteForNames(
      idsOf((type) => type !== '' && !GROUPS_WITH_OFFSETS.includes(type)),
      (list) =>
        attentionNote(
          `The progress of these share groups is not copied before the promotion: ${list}.`,
          'Stop them at the source before the promotion, and start them here after it.',
        ),
    ),
    ...noteForNames(
      idsOf((type) => type === 'streams'),
      (list) =>
        attentionNote(
          `The offsets of these streams groups are copied, but this cluster does not have their protocol: ${list}.`,
          'Start their applications here with group.protocol=classic.',
        ),
    ),
    ...(groups?.some(isUnnamed) === true ? [attentionNote(UNNAMED_GROUP.problem, UNNAMED_GROUP.fix)] : []),
    ...noteForNames(configuredGroups, (list) =>
      attentionNote(
        `The settings of these groups are not copied: ${list}.`,
        'Set them here with millrace group alter.',
      ),
    ),
  ]
}

function checkQuotas({ quotas }: Compared): readonly PlanNote[] {
  const rates = (quotas ?? []).flatMap(({ entity, quotas: limits }) =>
    OWN_CLIENT_IDS.includes(entity.clientId) ? (limits['consumer_byte_rate'] ?? []) : [],
  )
  if (rates.length === 0) return []
  const lowest = rates.reduce((one, other) => Math.min(one, other))
  return [
    attentionNote(
      `The source has a consumer_byte_rate quota of ${lowest} bytes per second. If it applies to the migration user, the copy and verify take longer than this plan says.`,
      'Give that user a higher quota at the source.',
    ),
  ]
}
