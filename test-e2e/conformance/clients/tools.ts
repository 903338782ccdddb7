// Apache Kafka's command line tools, downloaded with Maven.
import { join } from 'node:path'
import type { ClientSpec } from '../core/client.ts'
import { runProgram } from '../core/install.ts'
import type { Login } from '../core/secured-cluster.ts'
import type { ToolRunner } from '../core/test-context.ts'
import { JAVA_OPTIONS, jars, missingJava } from './java-clients.ts'
import { ToolsAdapter } from './tools-adapter.ts'

const VERSION = '4.4.0'
const TOOLS = 'org.apache.kafka.tools'
const CLASSES: Readonly<Record<string, string>> = {
  'broker-api-versions': `${TOOLS}.BrokerApiVersionsCommand`,
  cluster: `${TOOLS}.ClusterTool`,
  configs: `${TOOLS}.ConfigCommand`,
  'console-consumer': `${TOOLS}.consumer.ConsoleConsumer`,
  'console-producer': `${TOOLS}.ConsoleProducer`,
  'console-share-consumer': `${TOOLS}.consumer.ConsoleShareConsumer`,
  'consumer-groups': `${TOOLS}.consumer.group.ConsumerGroupCommand`,
  'consumer-perf': `${TOOLS}.ConsumerPerformance`,
  'delete-records': `${TOOLS}.DeleteRecordsCommand`,
  features: `${TOOLS}.FeatureCommand`,
  'get-offsets': `${TOOLS}.GetOffsetShell`,
  groups: `${TOOLS}.GroupsCommand`,
  'leader-election': `${TOOLS}.LeaderElectionCommand`,
  'log-dirs': `${TOOLS}.LogDirsCommand`,
  'metadata-quorum': `${TOOLS}.MetadataQuorumCommand`,
  'producer-perf': `${TOOLS}.ProducerPerformance`,
  'reassign-partitions': `${TOOLS}.reassign.ReassignPartitionsCommand`,
  'share-groups': `${TOOLS}.consumer.group.ShareGroupCommand`,
  topics: `${TOOLS}.TopicCommand`,
  transactions: `${TOOLS}.TransactionsCommand`,
}

/** Returns the command line that runs a tool without Kafka's shell scripts. */
export type ToolCommand = (name: string, args: readonly string[]) => { command: string; args: string[] }

function toolRunner(command: ToolCommand): ToolRunner {
  return async (name, args, input = '') => {
    const program = command(name, args)
    const { status, out, err } = await runProgram(program.command, program.args, { input })
    // Some tools print an error but exit with code 0.
    if (status !== 0 || /^(Error:|Error while executing)/m.test(out + err))
      throw new Error(`${name} exited with code ${status}: ${complaint(`${out}\n${err}`)}`)
    return out
  }
}

/**
 * Extracts a short error message from a tool's output: a few lines starting at the first error, without stack traces.
 * If no line mentions an error, returns the last lines.
 */
function complaint(printed: string): string {
  const lines = printed.split('\n').filter((line) => line.trim() !== '' && !line.startsWith('\tat '))
  const first = lines.findIndex((line) => /error|exception/i.test(line))
  return (first === -1 ? lines.slice(-5) : lines.slice(first, first + 4)).join(' | ').slice(0, 500)
}

function connectionSettings(login?: Login): readonly string[] {
  return login === undefined ? [] : ['--command-config', login.properties]
}

/** Returns the JVM options for a login. Java clients read tokens only from explicitly allowed URLs. */
function optionsFor(login?: Login): readonly string[] {
  if (login === undefined) return JAVA_OPTIONS
  return [...JAVA_OPTIONS, `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${login.tokenUrl}`]
}

const NO_TRANSACTIONS = 'no tool of Kafka writes records of the user in a transaction'

export const tools: ClientSpec = {
  name: 'kafka-tools',
  version: VERSION,
  limitations: {
    alwaysCommits: true,
    noTimestamps: true,
    noPartitionChoice: true,
    cannotWrite: ['binary'],
  },
  unsupported: {
    transactions: NO_TRANSACTIONS,
    'transaction-fencing': NO_TRANSACTIONS,
    'transaction-crash': NO_TRANSACTIONS,
    'transaction-offsets': NO_TRANSACTIONS,
  },
  install: async () => {
    const missing = await missingJava()
    if (missing !== null) return missing
    const artifacts = [`org.apache.kafka:kafka_2.13:${VERSION}`, `org.apache.kafka:kafka-tools:${VERSION}`]
    const libs = join(await jars(`tools-${VERSION}`, artifacts), 'lib')
    const withLogin =
      (login?: Login): ToolCommand =>
      (name, args) => ({
        command: 'java',
        args: [
          ...optionsFor(login),
          '-cp',
          join(libs, '*'),
          CLASSES[name] ?? name,
          ...connectionSettings(login),
          ...args,
        ],
      })
    const tool = toolRunner(withLogin())
    return {
      start: (bootstrap, login) => {
        const command = withLogin(login)
        return new ToolsAdapter(bootstrap, toolRunner(command), command)
      },
      tool: (bootstrap) => (name, args, input) => {
        const address = ['--bootstrap-server', bootstrap]
        // Only the `cluster` tool expects the address after its subcommand.
        return tool(name, name === 'cluster' ? [...args, ...address] : [...address, ...args], input)
      },
    }
  },
}
