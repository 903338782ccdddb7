// The ACLs of each kind of application. `aclsFor`, `millrace acl add --for` and docs/reference/acls.md all come from
// this table.
import { argument, DEAD_LETTER_PREFIX, MillraceError } from '@millrace/base'
import { deadLetterTopic } from '@millrace/protocol'
import type { NewAcl } from '../admin/acls.ts'
import { check, nonEmpty } from '../options.ts'

const { listOf, objectOf, oneOf, optional } = argument

/** A kind of application, which selects a row of `APPLICATION_ACLS`. */
export type ApplicationKind =
  | 'producer'
  | 'consumer'
  | 'queue'
  | 'outbox'
  | 'send-back'
  | 'scheduler'
  | 'streams'
  | 'connector'
  | 'source-connector'
  | 'sink-connector'
  | 'registry'
  | 'console'
  | 'monitor'
  | 'migration'
  | 'migration-back'
  | 'chaos'

/**
 * An application and the resources that it uses. A name that ends with `*` is a prefix, and `*` alone stands for all
 * names.
 */
export interface Application {
  /** The user that the application authenticates as. A full principal, such as `Group:ops`, is also accepted. */
  readonly user: string
  readonly kind: ApplicationKind
  /** The topics that the application reads. For `producer`, `outbox` and `send-back`, the topics that it writes. */
  readonly topics?: readonly string[]
  /** The topics that a streams application reads with `app.table` or `app.globalTable`. */
  readonly tables?: readonly string[]
  /** The topics to which the application writes its results. */
  readonly outputs?: readonly string[]
  /** The application's consumer group or share group. */
  readonly group?: string
  /** The `transactionalId` of the application's producer. */
  readonly transactionalId?: string
  /** The topic that holds the application's dead letters. For a queue, the default is `deadLetterTopic(group)`. */
  readonly deadLetterTopic?: string
  /** The retry topic, if the application uses `retry.delays`. Get its name from `retryTopic(group)`. */
  readonly retryTopic?: string
  /** The name of a streams application, a connector or an outbox. */
  readonly name?: string
}

type Parameter = Exclude<keyof Application, 'user' | 'kind'>

/**
 * Grants operations on the resources named by a template. The grant applies only if the application supplies every
 * `{parameter}` in the template.
 */
type Grant = readonly [
  resourceType: NewAcl['resourceType'],
  template: string,
  operations: readonly NewAcl['operation'][],
  purpose: string,
]

interface Row {
  readonly description: string
  readonly required: readonly Parameter[]
  readonly grants: readonly Grant[]
}

const CLUSTER = 'kafka-cluster'
const OUTPUTS: Grant = ['topic', '{outputs}', ['write'], 'Results']
const DEAD_LETTERS: Grant = ['topic', '{deadLetterTopic}', ['write'], 'Dead letters']
const AUTOMATIC_DEAD_LETTERS = `${DEAD_LETTER_PREFIX}{group}`
const RETRIES: readonly Grant[] = [
  ['topic', '{retryTopic}', ['create', 'read', 'write'], 'Delayed retries'],
  ['topic', '__scheduled.{retryTopic}', ['write'], 'Delayed retries, on Apache Kafka'],
]
const TRANSACTIONS: Grant = ['transactional-id', '{transactionalId}', ['write'], 'Transactions']
const SOURCE: Grant = [
  'topic',
  '{outputs}',
  ['create', 'write', 'read', 'describe-configs', 'alter-configs'],
  'The output of a source. A repair reads it, and a table that loses its key ends its compaction',
]
const SINK: readonly Grant[] = [
  ['topic', '{topics}', ['read'], 'The input of a sink'],
  ['group', 'connect-{name}', ['read'], 'Membership and offsets of a sink'],
  ['topic', '{deadLetterTopic}', ['create', 'write'], 'Dead letters of a sink'],
]
const DESCRIBE_ALL: readonly Grant[] = [
  ['cluster', CLUSTER, ['describe', 'describe-configs'], 'Brokers, their settings and their metrics'],
  ['topic', '*', ['describe', 'describe-configs'], 'Partitions, offsets and settings'],
  ['group', '*', ['describe'], 'Members and lag'],
]

/** The table behind `aclsFor`, for tools that print it. */
export const APPLICATION_ACLS: Readonly<Record<ApplicationKind, Row>> = {
  producer: {
    description: 'a producer',
    required: ['topics'],
    grants: [['topic', '{topics}', ['write'], 'Records'], TRANSACTIONS],
  },
  consumer: {
    description: 'a consumer, with or without a group',
    required: ['topics'],
    grants: [
      ['topic', '{topics}', ['read'], 'Records'],
      ['group', '{group}', ['read'], 'Membership and offsets'],
      OUTPUTS,
      DEAD_LETTERS,
      ...RETRIES,
      TRANSACTIONS,
    ],
  },
  queue: {
    description: 'a queue worker',
    required: ['topics', 'group'],
    grants: [
      ['topic', '{topics}', ['read'], 'Jobs'],
      ['group', '{group}', ['read'], 'Membership and acknowledgements'],
      [
        'group',
        '{group}',
        ['alter-configs'],
        'The start position, the isolation level, and reading the delivery limit',
      ],
      OUTPUTS,
      DEAD_LETTERS,
      ['topic', AUTOMATIC_DEAD_LETTERS, ['create', 'write'], 'Dead letters, unless a topic is given'],
      ...RETRIES,
    ],
  },
  outbox: {
    description: 'an outbox relay',
    required: ['name', 'topics'],
    grants: [
      ['topic', '{topics}', ['write'], 'Records'],
      ['topic', '{name}', ['create', 'read', 'write', 'describe-configs'], 'Progress, and whether it expires'],
      ['transactional-id', '{name}', ['write'], 'Transactions'],
    ],
  },
  'send-back': {
    description: 'sending dead letters back',
    required: ['topics', 'deadLetterTopic'],
    grants: [
      ['topic', '{deadLetterTopic}', ['read'], 'Dead letters'],
      [
        'topic',
        '{deadLetterTopic}.sent-back',
        ['create', 'read', 'write', 'describe-configs'],
        'Progress, and whether it expires',
      ],
      ['topic', '{topics}', ['write', 'describe-configs'], 'The records that are sent back, and their limits'],
      ['transactional-id', '{deadLetterTopic}.sent-back.*', ['write'], 'Transactions'],
      ['cluster', CLUSTER, ['describe'], 'Listing all groups'],
      ['group', '*', ['describe'], 'Finding the groups that would receive the records again'],
    ],
  },
  scheduler: {
    description: '`millrace scheduler`, on Apache Kafka',
    required: ['topics'],
    grants: [
      ['topic', '{topics}', ['write', 'describe-configs'], 'Due records, and their limits'],
      ['topic', '__scheduled.{topics}', ['create', 'read', 'write', 'describe-configs'], 'Waiting records'],
      ['topic', '__undeliverable.{topics}', ['create', 'write'], 'Dead letters'],
      ['transactional-id', '__scheduled.{topics}', ['write'], 'Transactions'],
      ['group', 'millrace-scheduler', ['read'], 'Sharing the topics among schedulers'],
      ['cluster', CLUSTER, ['describe'], 'Checking who may schedule'],
    ],
  },
  streams: {
    description: 'a streams application',
    required: ['name'],
    grants: [
      ['topic', '{topics}', ['read'], 'Streams'],
      ['topic', '{tables}', ['read', 'describe-configs'], 'Tables and global tables, and how they are compacted'],
      ['topic', '{outputs}', ['write', 'describe-configs'], 'Results, and their limits'],
      ['topic', '{deadLetterTopic}', ['write', 'describe-configs'], 'Dead letters, and their limits'],
      ['topic', '{name}-*', ['create', 'read', 'write', 'describe-configs'], 'Internal topics'],
      ['topic', '{name}-*', ['delete'], 'Purging repartition topics'],
      ['group', '{name}', ['read'], 'Membership and offsets'],
      ['transactional-id', '{name}-*', ['write'], 'Transactions'],
    ],
  },
  connector: {
    description: 'a Connect worker, with the connectors that run as its user',
    required: ['group'],
    grants: [
      ['group', '{group}', ['read'], 'Membership of the worker'],
      ['topic', '{group}-*', ['create', 'read', 'write', 'describe-configs'], 'Configurations, offsets and statuses'],
      ...SINK,
      SOURCE,
      ['transactional-id', '{group}-*', ['write'], 'Exactly-once sources'],
    ],
  },
  'source-connector': {
    description: 'a source connector with its own user',
    required: ['name', 'outputs', 'group'],
    grants: [
      SOURCE,
      ['transactional-id', '{group}-{name}-*', ['write'], 'Exactly-once delivery, with the group of the workers'],
      ['topic', '{group}-offsets', ['write'], 'Exactly-once delivery'],
    ],
  },
  'sink-connector': { description: 'a sink connector with its own user', required: ['name', 'topics'], grants: SINK },
  registry: {
    description: 'a standalone schema registry',
    required: [],
    grants: [
      [
        'cluster',
        CLUSTER,
        ['describe', 'describe-configs'],
        'Detecting a restore; with `--login`, the ACLs and super users',
      ],
      ['topic', '_schemas', ['create', 'read', 'write', 'describe-configs'], 'Schemas'],
      ['transactional-id', 'schema-registry-schema-registry', ['write'], 'Transactions'],
    ],
  },
  console: { description: 'a standalone console', required: [], grants: DESCRIBE_ALL },
  monitor: {
    description: '`millrace doctor`, `group describe`, `group lag` and `/metrics`',
    required: [],
    grants: DESCRIBE_ALL,
  },
  migration: {
    description: 'a migration, on its source cluster',
    required: ['topics'],
    grants: [
      ['topic', '{topics}', ['read', 'describe-configs'], 'Records and settings'],
      ['group', '*', ['describe'], 'Offsets'],
      ['cluster', CLUSTER, ['describe', 'describe-configs'], 'ACLs and quotas'],
    ],
  },
  'migration-back': {
    description: '`millrace migrate back`, on the source cluster',
    required: ['topics'],
    grants: [
      ['topic', '{topics}', ['read', 'write'], 'Comparing and returning records'],
      ['group', '*', ['read'], 'Offsets'],
    ],
  },
  chaos: {
    description: '`millrace chaos` on an existing cluster',
    required: [],
    grants: [
      ['topic', 'millrace-chaos-*', ['create', 'read', 'write', 'delete', 'describe-configs'], 'The topics of a run'],
      ['group', 'millrace-chaos-*', ['read', 'delete'], 'Its groups'],
      ['transactional-id', 'millrace-chaos-*', ['write'], 'Its transactions'],
      [
        'cluster',
        CLUSTER,
        ['describe', 'describe-configs'],
        'Recognizing a demoted broker, and reporting the settings',
      ],
    ],
  },
}

const names = optional(listOf(nonEmpty, 'a list of topic names'))
const PARAMETERS: Readonly<Record<Parameter, argument.Validator>> = {
  topics: names,
  tables: names,
  outputs: names,
  group: optional(nonEmpty),
  transactionalId: optional(nonEmpty),
  deadLetterTopic: optional(nonEmpty),
  retryTopic: optional(nonEmpty),
  name: optional(nonEmpty),
}
const APPLICATION = objectOf<Application>(
  "an application, as in { user: 'billing', kind: 'consumer', topics: ['orders'], group: 'billing' }",
  { user: nonEmpty, kind: oneOf(...Object.keys(APPLICATION_ACLS)), ...PARAMETERS },
  { refusal: () => ({ why: 'it would grant nothing.', fix: `Use ${Object.keys(PARAMETERS).join(', ')}.` }) },
)
const PLACEHOLDER = /\{(\w+)\}/

/**
 * The ACLs that an application needs, for `admin.acls.create` or the option `acls` of a test cluster. Throws
 * `MillraceError` CONFIG_INVALID if a parameter that the kind requires is missing, or if one is given that the kind
 * does not use.
 */
export function aclsFor(application: Application): Required<NewAcl>[] {
  check('aclsFor', APPLICATION, application)
  checkParameters(application)
  const { user, kind } = application
  const principal = /^[A-Za-z]+:./.test(user) ? user : `User:${user}`
  const acls = APPLICATION_ACLS[kind].grants.flatMap(([resourceType, template, operations]) =>
    expand(template, application).flatMap((name) =>
      operations.map((operation): Required<NewAcl> => ({
        resourceType,
        ...resourcePattern(name),
        principal,
        host: '*',
        operation,
        permission: 'allow',
      })),
    ),
  )
  return [...new Map(acls.map((acl) => [JSON.stringify(acl), acl])).values()]
}

function checkParameters(application: Application): void {
  const { kind } = application
  const { required, grants } = APPLICATION_ACLS[kind]
  const all = Object.keys(PARAMETERS) as Parameter[]
  const used = all.filter((parameter) => grants.some(([, template]) => template.includes(`{${parameter}}`)))
  const isGiven = (parameter: Parameter): boolean => values(application, parameter).length > 0
  const fix = used.length === 0 ? 'Give only the user.' : `The parameters of this kind are ${used.join(', ')}.`
  const missing = required.find((parameter) => !isGiven(parameter))
  if (missing !== undefined)
    throw new MillraceError('CONFIG_INVALID', `The ACLs for "${kind}" require ${missing}.`, { fix })
  const unused = all.find((parameter) => isGiven(parameter) && !used.includes(parameter))
  if (unused !== undefined)
    throw new MillraceError('CONFIG_INVALID', `The ACLs for "${kind}" do not use ${unused}.`, { fix })
}

function values(application: Application, parameter: Parameter): readonly string[] {
  return [application[parameter] ?? []].flat()
}

/**
 * Expands a template into resource names. If a parameter's value is a prefix (`name*`), the rest of the template is
 * omitted, because the prefix already covers it.
 */
function expand(template: string, application: Application): readonly string[] {
  if (template === AUTOMATIC_DEAD_LETTERS) {
    const { group = '', deadLetterTopic: given } = application
    if (given !== undefined) return []
    if (!group.endsWith('*')) return [deadLetterTopic(group)]
  }
  const found = PLACEHOLDER.exec(template)
  if (found === null) return [template]
  const before = template.slice(0, found.index)
  const rest = expand(template.slice(found.index + found[0].length), application)
  return values(application, found[1] as Parameter).flatMap((value) =>
    rest.map((after) => (value.endsWith('*') ? before + value : before + value + after)),
  )
}

function resourcePattern(name: string): Pick<Required<NewAcl>, 'resourceName' | 'patternType'> {
  return name !== '*' && name.endsWith('*')
    ? { resourceName: name.slice(0, -1), patternType: 'prefixed' }
    : { resourceName: name, patternType: 'literal' }
}
