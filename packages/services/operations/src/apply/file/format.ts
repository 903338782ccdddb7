// The format of cluster files. Validation, the JSON Schema and docs/reference/cluster-file.md all come from this
// declaration.
import { isIP } from 'node:net'
import { fixedConfigs, isQueueDeadLetterTopic, isRetryTopic, MillraceError, topicNameProblem } from '@millrace/base'
import { type Acl, aclsFor, type Application, type ApplicationKind } from '@millrace/client'
import { APPLICATION_ACLS } from '@millrace/client/internal'
import { GROUP_KEYS, MIRROR_SETTINGS, TOPIC_KEYS } from '@millrace/settings'
import { inferSchemaType } from '../../schema-type.ts'
import type { AclSpec, Located, QuotaSpec, SubjectSpec, VersionSpec } from './cluster-file.ts'
import { ACL_RESOURCE_KEYS, CLUSTER_RESOURCE, isSystemTopic, toPrincipal } from './names.ts'
import { FileProblem } from './problems.ts'
import {
  flag,
  integer,
  type JsonSchema,
  list,
  located,
  map,
  object,
  type ObjectValue,
  oneOf,
  orNull,
  type ReadContext,
  refine,
  text,
} from './shapes.ts'
import { connectorSettings, QUOTA_KEYS, secret, settings } from './values.ts'

function checkTopic<T extends Located>(name: string, spec: T): T {
  const problem =
    isSystemTopic(name) && !isRetryTopic(name) && !isQueueDeadLetterTopic(name)
      ? `${name} is internal, and a file cannot change it`
      : topicNameProblem(name)
  if (problem !== null) throw new FileProblem(spec.at, `Invalid topic: ${problem}.`)
  return spec
}

const TOPIC = refine(
  object({
    partitions: [integer(), 'Can only increase. Default for a new topic: `num.partitions`.', 'numPartitions'],
    replicationFactor: [
      integer(32_767),
      'A change reassigns the partitions. Default for a new topic: `default.replication.factor`.',
      'replicas',
      'replication',
    ],
    configs: [settings(TOPIC_KEYS), 'Topic settings. `null` restores the default.', 'settings'],
  }),
  (topic, _, name) => {
    for (const [key, fixed] of Object.entries(fixedConfigs(name)))
      if ((topic.configs?.get(key)?.value ?? fixed) !== fixed)
        throw new FileProblem(topic.at, `${name} must have ${key}: ${fixed}, or it loses records.`)
    for (const [key, { at }] of topic.configs ?? [])
      if (MIRROR_SETTINGS.includes(key))
        throw new FileProblem(at, `${key} belongs to a migration. Remove it, and use millrace migrate.`)
    return checkTopic(name, topic)
  },
)

const APPLICATION = refine(
  object(
    {
      kind: [
        oneOf(Object.keys(APPLICATION_ACLS) as ApplicationKind[]),
        'As in `millrace acl add --for`.',
        'for',
        'type',
      ],
      user: [text, 'The user that it authenticates as. Default: the key of the entry.', 'principal'],
      topics: [
        list(text),
        'The topics that it reads, or that a producer writes. A name that ends with `*` is a prefix.',
      ],
      tables: [list(text), 'The topics that a streams application reads as tables.'],
      outputs: [list(text), 'The topics to which it writes results.'],
      group: [text, 'Its group.', 'groupId'],
      transactionalId: [text, 'Its transactional ID.'],
      deadLetterTopic: [text, 'Its dead letter topic. For a queue, the default is `__dead.GROUP`.'],
      retryTopic: [text, 'The topic of its delayed retries, `__retry.GROUP`.'],
      name: [text, 'The name of a streams application or a connector.'],
    },
    ['kind'],
  ),
  ({ at, ...fields }, _, user): Located & { readonly application: Application; readonly acls: readonly AclSpec[] } => {
    const application = { user, ...fields }
    try {
      return { at, application, acls: aclsFor(application).map((acl) => ({ acl, at })) }
    } catch (error) {
      throw error instanceof MillraceError ? new FileProblem(at, `${error.message} ${error.fix}`) : error
    }
  },
)

const OPERATIONS = list(
  oneOf([
    'all',
    'read',
    'write',
    'create',
    'delete',
    'alter',
    'describe',
    'cluster-action',
    'describe-configs',
    'alter-configs',
    'idempotent-write',
    'create-tokens',
    'describe-tokens',
    'two-phase-commit',
  ]),
)

const ACL_FIELDS = {
  user: [text, 'A user, a principal such as `Group:ops`, or `"*"` for all users.', 'principal'],
  topic: [text, 'A topic, or `"*"` for all.'],
  group: [text, 'A group.'],
  transactionalId: [text, 'A transactional ID.'],
  delegationToken: [text, 'A delegation token of Apache Kafka.'],
  tokenOwner: [text, 'The principal whose delegation tokens the ACL applies to.'],
  cluster: [flag, 'Whether the ACL applies to the cluster.'],
  prefixed: [flag, 'Whether the name is a prefix. Without this key, a final `*` marks a prefix.', 'patternType'],
  allow: [OPERATIONS, 'The operations to allow.', 'operation', 'operations'],
  deny: [OPERATIONS, 'The operations to deny.'],
  host: [text, 'The IP address of the client. Default: all.'],
} as const

function toAcls(entry: ObjectValue<typeof ACL_FIELDS, 'user'>): readonly AclSpec[] {
  const { at, user, prefixed, host = '*' } = entry
  const resources: (readonly [Acl['resourceType'], string])[] = entry.cluster ? [['cluster', CLUSTER_RESOURCE]] : []
  for (const [key, type] of ACL_RESOURCE_KEYS) if (entry[key] !== undefined) resources.push([type, entry[key]])
  const [resource] = resources
  if (resource === undefined || resources.length > 1)
    throw new FileProblem(at, 'An ACL needs exactly one of topic, group, transactionalId and cluster.')
  const [resourceType, name] = resource
  if (prefixed && resourceType === 'topic' && name.endsWith('*'))
    throw new FileProblem(at, 'Use either prefixed or a final *.')
  const hasStar = prefixed === undefined && name !== '*' && name.endsWith('*')
  const resourceName = hasStar ? name.slice(0, -1) : name
  const patternType = hasStar || prefixed ? 'prefixed' : 'literal'
  const principal = toPrincipal(user)
  const acls = (['allow', 'deny'] as const).flatMap((permission) =>
    (entry[permission] ?? []).map((operation): AclSpec => ({
      at,
      acl: { resourceType, resourceName, patternType, principal, host, operation, permission },
    })),
  )
  if (acls.length === 0) throw new FileProblem(at, 'An ACL needs allow or deny, as in allow: [read].')
  return acls
}

const ACL = refine(object(ACL_FIELDS, ['user']), toAcls)

const USER = object(
  {
    password: [secret, 'Set when the credential is created, and with `--rotate-password` or `--update-secrets`.'],
    mechanisms: [list(oneOf(['SCRAM-SHA-256', 'SCRAM-SHA-512'])), 'Default: both.'],
  },
  ['password'],
)

const QUOTA = refine(
  object(
    {
      user: [orNull(text), 'A user, or `null` for the default of all users.'],
      clientId: [orNull(text), 'A client ID, or `null` for the default.'],
      ip: [orNull(text), 'An IP address, or `null` for the default.'],
      limits: [
        settings(QUOTA_KEYS),
        'Such as `producer_byte_rate: 10MB`. `null` removes a limit.',
        'quotas',
        'configs',
      ],
    },
    ['limits'],
  ),
  ({ at, limits, ...entity }): QuotaSpec => {
    if (Object.keys(entity).length === 0) throw new FileProblem(at, 'A quota needs user, clientId or ip.')
    if (typeof entity.ip === 'string' && isIP(entity.ip) === 0) throw new FileProblem(at, 'ip must be an IP address.')
    return { at, entity, limits }
  },
)

const GROUP = object({ configs: [settings(GROUP_KEYS), 'Group settings. `null` restores the default.', 'settings'] }, [
  'configs',
])

const REFERENCE = object(
  {
    name: [text, 'The name in the schema: an Avro type, an imported path or a `$ref`.'],
    subject: [text, 'Default: the name.'],
    version: [
      integer(),
      'A version in the registry. Default: the schema of that subject in the file, or else the latest.',
    ],
    entry: [integer(), 'Instead of `version`: a position in the `versions` of that subject in the file.'],
  },
  ['name'],
)

const VERSION_FIELDS = {
  file: [text, 'The file with the schema, relative to this file.', 'path'],
  schema: [text, 'Instead of `file`: the text of the schema.'],
  type: [
    oneOf(['AVRO', 'PROTOBUF', 'JSON']),
    'Default: by the extension of the file, or AVRO.',
    'schemaType',
    'format',
  ],
  references: [list(REFERENCE), 'The schemas that it uses.'],
  unchecked: [flag, 'Registers this version even if it is incompatible. Requires `compatibility`.'],
} as const

function toVersion(entry: ObjectValue<typeof VERSION_FIELDS, never>, context: ReadContext): VersionSpec {
  const { at, file, references = [], unchecked = false } = entry
  if ((file === undefined) === (entry.schema === undefined))
    throw new FileProblem(at, 'A schema needs either file or schema.')
  const schema = entry.schema ?? context.readFile(file as string, entry)
  return { at, schema, type: entry.type ?? inferSchemaType(file ?? '', schema) ?? 'AVRO', references, unchecked }
}

const SUBJECT = refine(
  object({
    ...VERSION_FIELDS,
    versions: [
      list(refine(object(VERSION_FIELDS), toVersion)),
      'Instead of the keys above: several schemas with those keys, the oldest first.',
    ],
    compatibility: [
      oneOf(['NONE', 'BACKWARD', 'BACKWARD_TRANSITIVE', 'FORWARD', 'FORWARD_TRANSITIVE', 'FULL', 'FULL_TRANSITIVE']),
      'The compatibility level of the subject.',
    ],
  }),
  ({ at, compatibility, versions: listed, ...single }, context): SubjectSpec => {
    const [key] = Object.keys(single)
    if (key !== undefined && listed !== undefined)
      throw new FileProblem(at, `With versions, ${key} belongs into an item of that list.`)
    const hasOnlyLevel = key === undefined && compatibility !== undefined
    const versions = listed ?? (hasOnlyLevel ? [] : [toVersion({ at, ...single }, context)])
    if (compatibility === undefined && versions.some(({ unchecked }) => unchecked))
      throw new FileProblem(at, 'unchecked requires compatibility, which is the level to restore afterwards.')
    return { at, compatibility, versions }
  },
)

const CONNECTOR = refine(
  object(
    {
      config: [
        connectorSettings,
        'Connector settings. Each value can be a secret. `null` removes a setting.',
        'settings',
      ],
    },
    ['config'],
  ),
  (connector, _, name) => {
    const given = connector.config.get('name')
    if (given !== undefined && given.value !== name)
      throw new FileProblem(given.at, `The name of the connector is ${name}. Remove this setting.`)
    return connector
  },
)

const NAMES = list(located(text))
const DELETIONS = object({
  topics: [list(refine(located(text), (topic) => checkTopic(topic.value, topic))), 'Topics, with their records.'],
  applications: [
    map(APPLICATION),
    'Entries as under `applications`. Their ACLs are deleted, except those that the file still declares.',
  ],
  acls: [list(ACL), 'Entries as under `acls`.'],
  users: [NAMES, 'Users. Their ACLs and quotas remain.'],
  schemas: [NAMES, 'Subjects. They are soft-deleted, so their records remain readable.'],
  connectors: [NAMES, 'Connectors. Their offsets remain.'],
})

export const DOCUMENT = object({
  $schema: [text, 'The path of the JSON Schema, for editors.'],
  owns: [
    list(text),
    'Prefixes under which the plan reports everything that is not in the file. `"*"` is the whole cluster.',
    'prefix',
    'prefixes',
    'own',
  ],
  topics: [map(TOPIC), 'Topics, by name.'],
  applications: [map(APPLICATION), 'Applications, each of which gets the ACLs of its kind.', 'apps', 'services'],
  acls: [list(ACL), 'Single ACLs.', 'acl'],
  users: [map(USER), 'SCRAM users, by name.'],
  quotas: [list(QUOTA), 'Client quotas.'],
  groups: [map(GROUP), 'Consumer and share groups, by ID.'],
  schemas: [map(SUBJECT), 'Schemas, by subject.', 'subjects'],
  connectors: [map(CONNECTOR), 'Connectors, by name.'],
  delete: [DELETIONS, 'What must not exist. Names are never patterns.', 'remove', 'absent'],
})

export const JSON_SCHEMA: JsonSchema = {
  $schema: 'http://json-schema.org/draft-07/schema#',
  ...DOCUMENT.schema,
  title: 'Millrace cluster file',
}
