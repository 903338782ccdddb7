import { ErrorCode, MillraceError } from '@millrace/base'
import { type Client, KafkaError, type TopicMetadata } from '@millrace/client'
import { UsageError } from '../failure.ts'
import { displayName, print } from '../output.ts'
import { parseSettings } from '../setting-units.ts'
import { ToolOptions, type ToolSyntax } from './tool-options.ts'

type Admin = Client['admin']

const ACTIONS = { create, list, describe }
const SYNTAX: ToolSyntax = {
  values: ['topic', 'partitions', 'replication-factor', 'config'],
  flags: [...Object.keys(ACTIONS), 'if-not-exists', 'if-exists', 'exclude-internal'],
  equivalent: 'millrace topic --help',
  equivalents: {
    alter: 'millrace topic alter NAME',
    delete: 'millrace topic delete NAME',
    'delete-config': 'millrace topic alter NAME --delete-config KEY',
    'replica-assignment': 'millrace topic create NAME, and then millrace topic reassign NAME',
    'unavailable-partitions': 'millrace topic describe --unavailable-partitions',
    'under-replicated-partitions': 'millrace topic list',
    'under-min-isr-partitions': 'millrace doctor',
    'at-min-isr-partitions': 'millrace doctor',
    'topics-with-overrides': 'millrace export',
    version: 'millrace --version',
    zookeeper: '--bootstrap-server HOST:PORT',
  },
}

/** Creates, lists or describes topics. The output has the layout of Kafka's tool, because scripts search it. */
export async function kafkaTopics(args: readonly string[]): Promise<void> {
  const options = new ToolOptions(args, SYNTAX)
  const [action, ...others] = Object.entries(ACTIONS).flatMap(([name, run]) => (options.has(name) ? run : []))
  if (action === undefined || others.length > 0)
    throw new UsageError('kafka-topics needs exactly one action.', 'Use --create, --list or --describe.')
  await options.withAdmin((admin) => action(admin, options))
}

async function create(admin: Admin, options: ToolOptions): Promise<void> {
  const name = options.get('topic')
  if (name === undefined) throw new UsageError('No topic was given.', 'Add --topic NAME.')
  const [partitions, replicationFactor] = [count(options, 'partitions'), count(options, 'replication-factor')]
  try {
    await admin.createTopic({
      name,
      ...(partitions !== null && { partitions }),
      ...(replicationFactor !== null && { replicationFactor }),
      configs: parseSettings(options.all('config')),
    })
    print(`Created topic ${name}.\n`)
  } catch (error) {
    const exists = error instanceof KafkaError && error.code === ErrorCode.TOPIC_ALREADY_EXISTS
    if (!exists || !options.has('if-not-exists')) throw error
  }
}

/** Returns null for the broker's default. */
function count(options: ToolOptions, name: string): number | null {
  const text = options.get(name) ?? '-1'
  if (!/^(-1|[1-9]\d*)$/.test(text)) throw new UsageError(`--${name} cannot be ${text}.`, 'Use a positive integer.')
  return text === '-1' ? null : Number(text)
}

async function list(admin: Admin, options: ToolOptions): Promise<void> {
  for (const { name } of await matchingTopics(admin, options)) print(`${name}\n`)
}

async function describe(admin: Admin, options: ToolOptions): Promise<void> {
  const topics = await matchingTopics(admin, options)
  if (topics.length === 0 && options.has('topic') && !options.has('if-exists'))
    throw new MillraceError('REQUEST_REFUSED', `Topic '${options.get('topic')}' does not exist.`, {
      fix: 'List the topics with --list.',
    })
  for (const { name, topicId, partitions } of topics) {
    const configs = (await admin.topicConfigs(name)).filter(({ source }) => source === 'topic')
    const settings = displayName(configs.map((config) => `${config.name}=${config.value}`).join())
    const size = `PartitionCount: ${partitions.length}\tReplicationFactor: ${partitions[0]?.replicas.length}`
    print(`Topic: ${name}\tTopicId: ${topicId}\t${size}\tConfigs: ${settings}\n`)
    for (const { partition, leader, replicas, isr } of partitions) {
      const brokers = `Leader: ${leader < 0 ? 'none' : leader}\tReplicas: ${replicas.join()}\tIsr: ${isr.join()}`
      print(`\tTopic: ${name}\tPartition: ${partition}\t${brokers}\n`)
    }
  }
}

/** As in Kafka, `--topic` is a regular expression in which a comma separates alternatives. */
async function matchingTopics(admin: Admin, options: ToolOptions): Promise<readonly TopicMetadata[]> {
  const pattern = new RegExp(`^(?:${options.get('topic')?.replaceAll(',', '|') ?? '.*'})$`)
  const topics = await admin.listTopics()
  return topics.filter(({ name, internal }) => pattern.test(name) && !(internal && options.has('exclude-internal')))
}
