import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createClient } from '@millrace/client'
import { peakBytes } from '../../harness/cluster/proc.ts'
import { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { type DeploymentSettings, plainSettings, productionSettings } from './deployment.ts'
import type { Fields } from './java-clients.ts'
import type { Link } from './link.ts'
import { type Deployment, linesOf, probedProgram, type Setup, type Sources, type SystemName } from './systems.ts'
import { askProbe, sum } from './usage.ts'

/** A long startup timeout, because nodes start slowly on a busy machine. */
const START_MS = 300_000

/** Settings that remove deleted topics from disk immediately, and keep clients from recreating them. */
const LINES = ['log.segment.delete.delay.ms=100', 'auto.create.topics.enable=false']
/** Controlled shutdown is disabled because all nodes stop together, so no node could take over partitions. */
const KAFKA_LINES = ['log.initial.task.delay.ms=100', 'controlled.shutdown.enable=false']

/** The node processes of one system. They run with either the `plain` or the `production` deployment settings. */
export class ClusterNodes {
  readonly system: SystemName
  readonly processes: ProcessCluster
  /** The current deployment, or null if none has started. */
  deployment: Deployment | null = null
  private readonly settings: Readonly<Record<Deployment, DeploymentSettings | undefined>>
  private readonly baseConfigs: readonly string[]

  private constructor(system: SystemName, processes: ProcessCluster, production: DeploymentSettings | undefined) {
    this.system = system
    this.processes = processes
    this.settings = { plain: plainSettings(processes), production }
    this.baseConfigs = processes.nodes.map(({ configFile }) => readFileSync(configFile, 'utf8'))
    for (const { data } of processes.nodes) copyIfExists(data, `${data}.formatted`)
  }

  static async prepare(
    system: SystemName,
    setup: Setup,
    tools: Sources & { readonly link: Link | undefined },
  ): Promise<ClusterNodes> {
    const copies = Math.min(3, setup.nodes)
    const internalTopics = [
      `transaction.state.log.replication.factor=${copies}`,
      `transaction.state.log.min.isr=${Math.min(2, copies)}`,
      `share.coordinator.state.topic.replication.factor=${copies}`,
      `share.coordinator.state.topic.min.isr=${Math.min(2, copies)}`,
    ]
    const lines = [...linesOf(system, setup), ...internalTopics, ...LINES, ...(system === 'Kafka' ? KAFKA_LINES : [])]
    const processes = await ProcessCluster.prepare(setup.nodes, lines, await probedProgram(system, tools))
    const production = tools.link && (await productionSettings(system, processes, tools.link))
    return new ClusterNodes(system, processes, production)
  }

  get clientSettings(): Fields {
    return this.settings[this.deployment ?? 'plain']?.client ?? {}
  }

  get peakMegabytes(): number {
    return sum(this.processes.nodes.filter(({ running }) => running).map(({ pid }) => peakBytes(pid))) / 1e6
  }

  /** Starts an empty cluster in new processes, and returns how long that takes. */
  async deploy(deployment: Deployment): Promise<number> {
    await Promise.all(this.processes.nodes.map((node) => node.kill('SIGKILL')))
    this.reset(deployment)
    const begunMs = performance.now()
    await this.start()
    this.deployment = deployment
    return performance.now() - begunMs
  }

  /** Starts an empty cluster in Kafka's running JVMs, which stay warm. */
  async redeploy(deployment: Deployment): Promise<void> {
    await this.askAll('stop')
    this.reset(deployment)
    await this.askAll('start')
    await this.waitForBrokers()
    this.deployment = deployment
  }

  /** Starts the nodes that are not running. */
  async start(): Promise<void> {
    const stopped = this.processes.nodes.filter(({ running }) => !running)
    if (stopped.length === 0) return
    for (const node of stopped) node.start()
    await this.waitForBrokers()
    if (this.system !== 'Kafka') for (const node of stopped) await askProbe(node, 'trace')
  }

  throwIfCrashed(): void {
    const ended = this.processes.nodes.find(({ running }) => !running)
    if (ended === undefined) return
    throw new Error(`node ${ended.id} has exited (${ended.exitCode ?? 'by a signal'}): ${ended.errors().slice(-500)}`)
  }

  askAll<T>(command: string): Promise<T[]> {
    return Promise.all(this.processes.nodes.map((node) => askProbe<T>(node, command)))
  }

  private async waitForBrokers(): Promise<void> {
    const { nodes, bootstrap } = this.processes
    await Promise.all(nodes.map((node) => node.listening(START_MS)))
    await using client = createClient({ bootstrap, retryTimeoutMs: START_MS })
    await client.admin.waitForBrokers(nodes.length)
  }

  private reset(deployment: Deployment): void {
    const settings = this.settings[deployment]
    if (settings === undefined) throw new Error(`the ${deployment} deployment needs a link between the nodes`)
    this.deployment = null
    for (const [at, { data, configFile }] of this.processes.nodes.entries()) {
      rmSync(data, { recursive: true, force: true })
      copyIfExists(`${data}.formatted`, data)
      writeFileSync(configFile, [this.baseConfigs[at], ...(settings.nodes[at] ?? []), ''].join('\n'))
    }
  }
}

function copyIfExists(from: string, to: string): void {
  if (existsSync(from)) cpSync(from, to, { recursive: true })
}
