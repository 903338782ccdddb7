// Generates docs/reference/settings.md from the same definitions that a node uses to validate its settings.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { BROKER_KEYS, type ConfigKey, GROUP_KEYS, TOPIC_KEYS } from '../../packages/core/settings/src/index.ts'
import { ROOT } from '../workspace.ts'
import { code, GENERATED_NOTICE, page, sentence, table } from './markdown.ts'

/** The settings that Apache Kafka's own classes declare. A line begins with the scope and the name. */
const KAFKA_SETTINGS = 'packages/core/settings/test/kafka-settings.txt'
/**
 * Settings that Kafka supports although they are not in `KAFKA_SETTINGS`. Kafka declares them outside the classes from
 * which that list was taken.
 */
const UNDECLARED_IN_KAFKA = /^(?:allow\.everyone\.if\.no\.acl\.found|super\.users|\w+\.replication\.throttled\.rate)$/
const UNITS: readonly (readonly [suffix: RegExp, sizes: Readonly<Record<string, number>>])[] = [
  [/\.ms$/, { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000 }],
  [/\.bytes$/, { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 }],
]

export function settingsReference(): string {
  const lines = readFileSync(join(ROOT, KAFKA_SETTINGS), 'utf8').split('\n')
  const inKafka = new Set(lines.map((line) => line.split(/ +/, 2).join()))
  const isOwn = ({ scope, name }: ConfigKey): boolean =>
    !inKafka.has(`${scope},${name}`) && !UNDECLARED_IN_KAFKA.test(name)
  const hasEffect = ({ effect }: ConfigKey): boolean => effect === 'yes'
  const [node, topic] = [[...BROKER_KEYS.values()], [...TOPIC_KEYS.values()]]
  return page([
    '# Settings reference',
    GENERATED_NOTICE,
    'The settings of nodes, topics and consumer groups, with their types and default values. Names and meanings are those of Apache Kafka. `millrace config explain NAME` shows the value in effect on a node, and [Deploy](../operate/deploy.md) explains how to set it.',
    'The settings of [clients](client.md), [streams](streams.md) and [connectors](connect/worker.md) have their own references.',
    '## Node settings that Kafka does not have',
    'A dynamic setting can be changed in a running cluster. All others take effect after a restart.',
    nodeTable(node.filter((key) => hasEffect(key) && isOwn(key))),
    '## Node settings',
    nodeTable(node.filter((key) => hasEffect(key) && !isOwn(key))),
    '## Topic settings',
    'A topic without a value of its own inherits the node setting. Change one with `millrace topic alter TOPIC --config NAME=VALUE`.',
    inheritingTable(topic.filter((key) => hasEffect(key) && !isOwn(key))),
    '## Topic settings that Kafka does not have',
    inheritingTable(topic.filter((key) => hasEffect(key) && isOwn(key))),
    '## Group settings',
    'The `consumer.*` settings apply to groups with `group.protocol=consumer`, and the others to [share groups](../operate/share-groups.md).',
    inheritingTable([...GROUP_KEYS.values()]),
    '## Settings without effect',
    'These settings of Kafka are accepted, so that its configuration files and tools work, but have no effect unless the remark names one. A node logs a warning for those in its configuration.',
    withoutEffect([...node, ...topic].filter((key) => !hasEffect(key))),
  ])
}

function nodeTable(keys: readonly ConfigKey[]): string {
  return table(
    ['Name', 'Type', 'Default', 'Dynamic', 'Description'],
    keys.map((key) => [
      code(key.name),
      key.type,
      formatDefault(key),
      key.dynamic ? 'yes' : 'no',
      sentence(key.documentation),
    ]),
  )
}

function inheritingTable(keys: readonly ConfigKey[]): string {
  const inherited = ({ brokerKeys }: ConfigKey): string => brokerKeys.map(({ name }) => code(name)).join(', ')
  return table(
    ['Name', 'Type', 'Default', 'Node setting', 'Description'],
    keys.map((key) => [code(key.name), key.type, formatDefault(key), inherited(key), sentence(key.documentation)]),
  )
}

/** Formats the table of settings that have no effect. Settings with the same explanation share a row. */
function withoutEffect(keys: readonly ConfigKey[]): string {
  const byRemark = Map.groupBy(keys, ({ scope, documentation }) => `${scope} ${documentation}`).values()
  return table(
    ['Scope', 'Names', 'Remark'],
    Array.from(byRemark, (alike) => [
      alike[0]?.scope === 'broker' ? 'node' : 'topic',
      alike.map(({ name }) => code(name)).join(', '),
      sentence(alike[0]?.documentation ?? ''),
    ]),
  )
}

/**
 * Formats a default value. If the value is a whole number of a larger unit, appends that form, as in `60000` (1 min).
 */
function formatDefault({ name, default: text }: ConfigKey): string {
  if (text === null || text === '') return text === null ? 'none' : 'empty'
  const value = Number(text)
  const sizes = Object.entries(UNITS.find(([suffix]) => suffix.test(name))?.[1] ?? {})
  const unit = sizes.find(([, size]) => Number.isSafeInteger(value) && value > 0 && value % size === 0)
  return unit === undefined ? code(text) : `${code(text)} (${value / unit[1]} ${unit[0]})`
}
