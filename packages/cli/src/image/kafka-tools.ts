// Adapters for the tools that health checks and init steps call in Kafka's images. deploy/image/install links them.
import { formatAddress, MillraceError } from '@millrace/base'
import { apiByKey } from '@millrace/protocol'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { note, print } from '../output.ts'
import { kafkaTopics } from './kafka-topics.ts'
import { ToolOptions, unsupported } from './tool-options.ts'

/** Each tool has an adapter, or the name of the command that replaces it. */
const TOOLS: Readonly<Record<string, string | ((args: readonly string[]) => Promise<void> | void)>> = {
  'kafka-topics': kafkaTopics,
  'kafka-broker-api-versions': apiVersions,
  'kafka-cluster': clusterId,
  'kafka-storage': storage,
  cub: waitForBrokers,
  'kafka-acls': 'millrace acl',
  'kafka-configs': 'millrace topic alter, millrace user or millrace quota',
  'kafka-console-consumer': 'millrace consume TOPIC',
  'kafka-console-producer': 'millrace produce TOPIC',
  'kafka-consumer-groups': 'millrace group',
  'kafka-metadata-quorum': 'millrace quorum, or millrace health in a health check',
  'kafka-server-start': 'millrace server --config FILE',
}

/** Runs the adapter for the tool that the first argument names. */
export async function runKafkaTool([name = '', ...args]: readonly string[]): Promise<void> {
  const tool = TOOLS[name] ?? 'millrace --help'
  if (typeof tool === 'string') throw unsupported(name, tool)
  await tool(args)
}

async function apiVersions(args: readonly string[]): Promise<void> {
  const syntax = { equivalent: 'millrace cluster describe', equivalents: { version: 'millrace --version' } }
  await new ToolOptions(args, syntax).withAdmin(async (admin) => {
    for (const broker of (await admin.describeCluster()).brokers) {
      // As in Kafka, an unreachable broker does not fail the command. Its advertised address may be one for the host.
      const versions = await admin.features.apiVersions(broker.id, { timeoutMs: 1_000 }).then(
        (apis) =>
          `(\n${apis.map(({ key, min, max }) => `\t${apiByKey(key)?.name ?? 'UNKNOWN'}(${key}): ${min} to ${max}`).join(',\n')}\n)`,
        (error: Error) => `ERROR: ${error.message}`,
      )
      print(`${formatAddress(broker)} (id: ${broker.id} rack: ${broker.rack}) -> ${versions}\n`)
    }
  })
}

async function clusterId([command = '', ...args]: readonly string[]): Promise<void> {
  const equivalent = 'millrace cluster --help'
  if (command !== 'cluster-id') throw unsupported(`kafka-cluster ${command}`, equivalent)
  await new ToolOptions(args, { values: ['b', 'c'], equivalent }).withAdmin(async (admin) => {
    print(`Cluster ID: ${(await admin.describeCluster()).clusterId}\n`)
  })
}

function storage([command = '', ...args]: readonly string[]): void {
  if (command === 'random-uuid') return print(`${randomBytes(16).toString('base64url')}\n`)
  if (command !== 'format') throw unsupported(`kafka-storage ${command}`, 'millrace disk --help')
  if (args.some((arg) => /^(--add-scram|-S$)/.test(arg)))
    throw unsupported('The option --add-scram', 'millrace user add')
  note('Nothing was formatted, because a Millrace node formats its directories when it starts.')
}

/** Implements Confluent's `cub kafka-ready BROKERS SECONDS`. */
async function waitForBrokers(args: readonly string[]): Promise<void> {
  const equivalent = 'cub kafka-ready -b HOST:PORT BROKERS SECONDS, or millrace health'
  const options = new ToolOptions(args, { values: ['b', 'c'], maxPositionals: 3, equivalent })
  const [, brokers, seconds] = /^kafka-ready (\d+) (\d+)$/.exec(options.positionals.join(' ')) ?? []
  if (brokers === undefined) throw unsupported(`cub ${options.positionals.join(' ')}`, equivalent)
  const timeoutMs = Number(seconds) * 1_000
  const deadline = performance.now() + timeoutMs
  await options.withAdmin(async (admin) => {
    while ((await admin.describeCluster()).brokers.length < Number(brokers)) {
      if (performance.now() > deadline)
        throw new MillraceError('UNREACHABLE', `Fewer than ${brokers} brokers are running after ${seconds} s.`, {
          fix: 'Check the logs of the brokers.',
        })
      await sleep(250)
    }
  }, timeoutMs)
}
