// The options of `millrace chaos` that choose what is tested: the settings of nodes and topics, and the workload.
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { propertyText } from '@millrace/base'
import { type ChaosOptions, KEEP_EVERYTHING } from '@millrace/chaos'
import { environmentSettings, parseProperties, type Property, readSettings } from '@millrace/server'
import { BROKER_KEYS, isMeantForSecurity } from '@millrace/settings'
import { UsageError } from './failure.ts'
import { printError } from './output.ts'
import { pairList } from './pairs.ts'
import { SECRET } from './secrets.ts'
import { parseSettings } from './setting-units.ts'

export interface ChaosSettingOptions {
  readonly bootstrap?: string
  readonly commandConfig?: string
  readonly nodeConfig?: readonly string[]
  readonly topicConfig?: readonly string[]
  readonly replicationFactor?: number
  readonly workload?: string
  readonly expectDown?: string
}

/** The settings with which the harness places and connects its nodes. Another log directory could hold real data. */
const RESERVED =
  /listener|^(?:node|broker)\.id$|^process\.roles$|^controller\.quorum\.(?:voters|bootstrap\.servers)$|^(?:metadata\.)?log\.dirs?$/
/** A valid node, to which the user's settings are added to check them. */
const SOME_NODE = `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093
listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
log.dirs=/data`
const FLAG = '--node-config'
const MODULE = /\.[cm]?[jt]s$/

/** Returns the lines that the nodes get in server.properties, from environment variables and `--node-config`. */
export function nodeOverrides(options: ChaosSettingOptions): readonly string[] {
  const given = givenNodeSettings(options)
  if (options.bootstrap !== undefined) {
    if (options.nodeConfig !== undefined)
      throw new UsageError(
        '--node-config cannot change a cluster that is already running.',
        'Omit it, or omit --bootstrap.',
      )
    for (const { origin } of given) printError(`Ignored ${origin}: your cluster runs with its own settings.\n`)
    return []
  }
  for (const text of environmentSettings(process.env).ignored) printError(`Ignored ${text}\n`)
  const { problems } = readSettings([...parseProperties(SOME_NODE), ...given.filter(isSettable)], 'localhost')
  return given.flatMap((setting) => {
    const { key, value, origin } = setting
    const problem = isSettable(setting)
      ? problems.find((found) => found.key === key)?.message
      : `${key} cannot be set, because millrace chaos places and connects the nodes itself`
    if (problem === undefined) return [`${key}=${propertyText(value)}`]
    // A variable may be meant for another program, or for another node on this machine.
    if (origin === FLAG || (isSettable(setting) && BROKER_KEYS.has(key)))
      throw new UsageError(`${origin}: ${problem}`, 'Correct it, or remove it.')
    printError(`Ignored ${origin}: ${problem}\n`)
    return []
  })
}

function isSettable({ key }: Property): boolean {
  return !RESERVED.test(key) && !isMeantForSecurity(key)
}

function givenNodeSettings({ nodeConfig }: ChaosSettingOptions): readonly Property[] {
  const flags = Object.entries(parseSettings(nodeConfig)).map(([key, value]) => ({
    key,
    value,
    line: 0,
    origin: FLAG,
  }))
  return [
    ...new Map(
      [...environmentSettings(process.env).settings, ...flags].map((setting) => [setting.key, setting]),
    ).values(),
  ]
}

export function topicSettings({
  topicConfig,
  replicationFactor,
}: ChaosSettingOptions): NonNullable<ChaosOptions['clients']> {
  const topicConfigs = parseSettings(topicConfig)
  const fixed = Object.keys(topicConfigs).find((key) => Object.hasOwn(KEEP_EVERYTHING, key))
  if (fixed !== undefined)
    throw new UsageError(
      `--topic-config: ${fixed} cannot be set, because deleted records would count as lost.`,
      'Remove it.',
    )
  if (replicationFactor === 0)
    throw new UsageError('--replication-factor: a topic needs at least one replica.', 'Use 1 or more.')
  return { topicConfigs, replicationFactor }
}

export function toProgram({ workload, commandConfig }: ChaosSettingOptions): ChaosOptions['program'] {
  if (workload === undefined) return undefined
  const env = commandConfig === undefined ? {} : { MILLRACE_COMMAND_CONFIG: resolve(commandConfig) }
  if (MODULE.test(workload) && existsSync(workload)) return { module: workload, env }
  if (workload.trim() === '' || (MODULE.test(workload) && !/\s/.test(workload)))
    throw new UsageError(
      `--workload: "${workload}" does not exist.`,
      "Name a module, or a command such as 'python3 workload.py'.",
    )
  return { command: workload, env }
}

/** Returns the options that repeat these choices. Secrets and environment variables are left out. */
export function repeatOptions({
  nodeConfig = [],
  topicConfig = [],
  replicationFactor,
  workload,
  expectDown,
}: ChaosSettingOptions): readonly string[] {
  return [
    ...pairList(nodeConfig).flatMap(([key, value]) => (SECRET.test(key) ? [] : [FLAG, `${key}=${value}`])),
    ...topicConfig.flatMap((pair) => ['--topic-config', pair]),
    ...(replicationFactor === undefined ? [] : ['--replication-factor', String(replicationFactor)]),
    ...(workload === undefined ? [] : ['--workload', workload]),
    ...(expectDown === undefined ? [] : ['--expect-down', expectDown]),
  ]
}
