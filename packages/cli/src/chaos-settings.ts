// The options of `millrace chaos` that choose what is tested: the settings of nodes and topics, and the workload.
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { propertyText } from '@millrace/base'
import { type ChaosOptions, KEEP_EVERYTHING } from '@millrace/chaos'
import { environmentSettings, parseProperties, type Property, readSettings } from '@millrace/server'
import { isMeantForSecurity } from '@millrace/settings'
import { UsageError } from './failure.ts'
import { printError } from './output.ts'
import { parseSettings } from './setting-units.ts'

export interface ChaosSettingOptions {
  readonly bootstrap?: string
  readonly commandConfig?: string
  readonly nodeConfig?: readonly string[]
  readonly topicConfig?: readonly string[]
  readonly replicationFactor?: number
  readonly workload?: string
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
const MODULE = /\.[cm]?[jt]s$/

/** Returns the lines that the nodes get in server.properties, from environment variables and `--node-config`. */
export function nodeOverrides(options: ChaosSettingOptions): readonly string[] {
  const settings = givenNodeSettings(options)
  if (options.bootstrap !== undefined) {
    if (options.nodeConfig !== undefined)
      throw new UsageError(
        '--node-config cannot change a cluster that is already running.',
        'Omit it, or omit --bootstrap.',
      )
    for (const { origin } of settings) printError(`Ignored ${origin}: your cluster runs with its own settings.\n`)
    return []
  }
  for (const text of environmentSettings(process.env).ignored) printError(`Ignored ${text}\n`)
  const reserved = settings.find(({ key }) => RESERVED.test(key) || isMeantForSecurity(key))
  if (reserved !== undefined)
    throw new UsageError(
      `${reserved.origin}: ${reserved.key} cannot be set, because millrace chaos places and connects the nodes itself.`,
      'Remove it, or start the cluster yourself and test it with --bootstrap.',
    )
  const { problems } = readSettings([...parseProperties(SOME_NODE), ...settings], 'localhost')
  const problem = problems.find(({ key }) => settings.some((setting) => setting.key === key))
  if (problem !== undefined)
    throw new UsageError(`${problem.origin ?? problem.key}: ${problem.message}`, 'Correct it, or remove it.')
  return settings.map(({ key, value }) => `${key}=${propertyText(value)}`)
}

function givenNodeSettings({ nodeConfig }: ChaosSettingOptions): readonly Property[] {
  const flags = Object.entries(parseSettings(nodeConfig)).map(([key, value]) => ({
    key,
    value,
    line: 0,
    origin: '--node-config',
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

/** Returns the options that repeat these choices. Environment variables are left out, because they may hold secrets. */
export function repeatOptions({
  nodeConfig = [],
  topicConfig = [],
  replicationFactor,
  workload,
}: ChaosSettingOptions): readonly string[] {
  return [
    ...nodeConfig.flatMap((pair) => ['--node-config', pair]),
    ...topicConfig.flatMap((pair) => ['--topic-config', pair]),
    ...(replicationFactor === undefined ? [] : ['--replication-factor', String(replicationFactor)]),
    ...(workload === undefined ? [] : ['--workload', workload]),
  ]
}
