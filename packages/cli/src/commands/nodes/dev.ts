import { ErrorCode, MillraceError, topicNameProblem } from '@millrace/base'
import { createClient, KafkaError } from '@millrace/client'
import type { ClusterFile, TargetOptions } from '@millrace/operations'
import { setTimeout as sleep } from 'node:timers/promises'
import { announce } from '../../dev/announcement.ts'
import { type DevCluster, type DevOptions, type NodePorts, ownUrl } from '../../dev/cluster.ts'
import { devNodes, type DevNodes } from '../../dev/listeners.ts'
import { bucketUrlFor, MAX_NODES, nodesWithData, untilNodesEnded } from '../../dev/node-files.ts'
import { devSupervisor, withConsole } from '../../dev/embedded-console.ts'
import { registryAt } from '../../dev/own-registry.ts'
import { UsageError } from '../../failure.ts'
import { devShare, fitInto } from '../../memory.ts'
import { note, print, printError } from '../../output.ts'
import { signalExitCode, onShutdownSignal } from '../../signals.ts'
import { WaitingLine } from '../../waiting-line.ts'
import type { DevWorker } from '../connectors/connect-dev.ts'

/**
 * Runs a development cluster. A single node runs in this process, and multiple nodes run as separate processes. The
 * cluster is reported as ready once its topics can be read.
 */
export async function dev(options: DevOptions): Promise<void> {
  check(options)
  const file =
    options.apply === undefined ? null : await (await import('@millrace/operations')).loadClusterFile(options.apply)
  const devWorker = await workerFor(file?.connectors.declared.size ? { connect: true, ...options } : options)
  if (options.data !== undefined) await untilNodesEnded(options.data)
  checkMissingNodes(options)
  const layout = await devNodes(options, devWorker?.port ?? null)
  const started = performance.now()
  const what = options.nodes === 1 ? 'one node' : `${options.nodes} nodes`
  const waiting = options.json === true ? null : new WaitingLine(`Starting ${what}`)
  const cluster = await start(options, layout, devWorker)
  stopAtSignal(cluster, options)
  await cluster.ready
  const clusterId = await untilServing(layout.local, (serving) => {
    const logs = cluster.dir === null || options.nodes === 1 ? '' : `; their logs are in ${cluster.dir}`
    if (waiting !== null) waiting.state = `${serving} of ${options.nodes} serve clients${logs}`
  })
  const stopAndThrow = async (error: unknown): Promise<never> => {
    await cluster.stop()
    throw error
  }
  if (options.fill !== undefined) {
    waiting?.end()
    await using client = createClient({ bootstrap: layout.local, clientId: CLIENT_ID })
    await options.fill(client).catch(stopAndThrow)
  }
  const declared = [...(file?.topics.declared.keys() ?? [])]
  const others =
    file === null ? options : { ...options, topic: options.topic?.filter((name) => !declared.includes(name)) ?? [] }
  const topics = [...declared, ...(await createTopics(layout.local, others))]
  const worker = (await cluster.startWorker?.()) ?? null
  const registryPort = layout.nodes[0]?.registry ?? null
  const url = registryPort === null ? null : ownUrl(options.host, registryPort)
  // Prefer `hasRegistry` to an HTTP request, which would block until the registry's process has started.
  const registry = url === null || (await cluster.hasRegistry?.()) ? url : await registryAt(url, clusterId)
  const target = {
    connection: { bootstrap: layout.local },
    registry: registry ?? undefined,
    connect: worker ?? undefined,
  }
  if (file !== null) await applyFile(file, target).catch(stopAndThrow)
  const console = (await cluster.openConsole?.(registry)) ?? null
  waiting?.end()
  const seconds = (performance.now() - started) / 1_000
  announce({ ...layout, cluster, topics, worker, registry, console, seconds }, options)
}

/**
 * Applies a cluster file. Changes that put existing data at risk are refused, even though this is a development
 * cluster.
 */
async function applyFile(file: ClusterFile, target: TargetOptions): Promise<void> {
  const { applyCluster } = await import('@millrace/operations')
  const { warnings } = await applyCluster(file, {
    ...target,
    development: true,
    onPlan({ changes }) {
      if (changes.some(({ risks }) => risks.length > 0))
        note('The file changes existing data. Start without --apply, and use millrace apply --development.')
    },
  })
  for (const warning of warnings) note(warning)
}

function check({ nodes, port, topic = [] }: DevOptions): void {
  if (nodes < 1 || nodes > MAX_NODES)
    throw new UsageError(`--nodes: ${nodes} is not allowed.`, `Choose 1 to ${MAX_NODES} nodes.`)
  if (port + nodes > 65_536)
    throw new UsageError(
      `--port: there is no port ${port + nodes - 1}.`,
      `Choose a port from 1 to ${65_536 - nodes}: the nodes use consecutive ports.`,
    )
  const problem = topic.map(topicNameProblem).find((reason) => reason !== null)
  if (problem !== undefined)
    throw new UsageError(`--topic: ${problem}.`, 'Give one name, and repeat the option for more.')
}

/**
 * Returns the Connect worker's options, or null if no worker was requested. Reads the connectors file now, so that
 * errors are reported before the nodes start.
 */
async function workerFor({ connect, connectors }: DevOptions): Promise<DevWorker | null> {
  if (connect === undefined && connectors === undefined) return null
  const port = typeof connect === 'number' ? connect : 8083
  if (port > 65_535) throw new UsageError(`--connect: there is no port ${port}.`, 'Choose a port up to 65535.')
  return {
    port,
    connectors: connectors === undefined ? [] : (await import('../connectors/connector.ts')).readConnectors(connectors),
  }
}

/**
 * Warns if `--nodes` leaves out some nodes of an existing cluster. Throws if the nodes that would run are not a
 * majority, because the cluster would never become available.
 */
function checkMissingNodes({ data, nodes }: DevOptions): void {
  const before = data === undefined ? [] : nodesWithData(data)
  const running = before.filter((id) => id <= nodes).length
  if (running === before.length) return
  const message =
    `${data} has the data of ${before.length} nodes, of which ${running} will run. The cluster needs a majority of them, and some topics may be only on the others.\n` +
    `Start all of them: --nodes ${before.at(-1)}`
  if (2 * running <= before.length)
    throw new MillraceError('REQUEST_REFUSED', `${message}\nFor a smaller cluster choose another directory.`)
  printError(`${message}\n`)
}

/**
 * Starts the cluster. The server code is loaded only now, because loading can take a second and would delay the
 * command's first message.
 */
async function start(options: DevOptions, { nodes, local }: DevNodes, worker: DevWorker | null): Promise<DevCluster> {
  const ports = await withVariables(nodes, options)
  const inside = Number(options.nodes === 1)
  const node = { brokers: inside, controllers: inside, logDirectories: inside, listeners: inside, registries: inside }
  const memory = {
    limitBytes: devShare(options.nodes),
    users: { ...node, consoles: Number(options.console !== false) },
  }
  fitInto(memory.limitBytes, memory.users)
  const supervisor = devSupervisor(memory, options)
  const running =
    options.nodes === 1
      ? await (await import('../../dev/in-process.ts')).startInProcess(options, ports[0] as NodePorts, supervisor)
      : await (await import('../../dev/processes.ts')).startProcesses(options, ports)
  const common = { bootstrap: local, host: options.host, verbose: options.verbose, json: options.json }
  const port = options.consolePort ?? (options.port === 0 ? 0 : undefined)
  const cluster = options.console === false ? running : withConsole(running, { ...common, port, supervisor })
  if (worker === null) return cluster
  const { withWorker } = await import('../connectors/connect-dev.ts')
  return withWorker(cluster, { ...worker, ...common })
}

/** Adds the settings in environment variables, and reports which were applied or ignored. */
async function withVariables(
  nodes: readonly NodePorts[],
  { settings, data }: DevOptions,
): Promise<readonly NodePorts[]> {
  const { honoured, ignored } = (await import('../../dev/variables.ts')).devVariables(process.env, nodes)
  if (honoured.length > 0) note(`Settings from the environment: ${honoured.map(({ origin }) => origin).join(', ')}`)
  if (ignored.length > 0) note(['These environment variables are ignored:', ...ignored].join('\n  '))
  const given = { ...Object.fromEntries(honoured.map(({ key, value }) => [key, value])), ...settings }
  const bucket = given['remote.log.storage.url']
  if (bucket && data !== undefined) given['remote.log.storage.url'] = bucketUrlFor(data, bucket)
  if (given['remote.log.storage.url'] !== bucket)
    note(`This cluster is a rehearsal: the bucket is only read, and new backups stay in ${data}.`)
  return nodes.map((node) => ({ ...node, settings: { ...node.settings, ...given } }))
}

/**
 * Waits until all nodes serve clients, and returns the cluster ID. There is no timeout, because log recovery can be
 * slow. A crashed node cannot cause an endless wait, because the command exits when a node does.
 */
export async function untilServing(bootstrap: readonly string[], report: (serving: number) => void): Promise<string> {
  await using client = createClient({ bootstrap, clientId: CLIENT_ID, retryTimeoutMs: 0 })
  for (;;) {
    const found = await client.admin.describeCluster().catch(() => null)
    const serving = found?.brokers.length ?? 0
    if (found !== null && serving >= bootstrap.length) return found.clusterId
    report(serving)
    await sleep(POLL_INTERVAL_MS)
  }
}

const CLIENT_ID = 'millrace-dev'
const POLL_INTERVAL_MS = 50

/** The topic that is created if the user names none. */
const FIRST_TOPIC = 'hello'

/**
 * Creates the initial topics and returns their names. Topics that the user named are left empty. If the user named
 * none, a default topic is created with a few records, so that the first `consume` prints something.
 */
async function createTopics(bootstrap: readonly string[], { topic }: DevOptions): Promise<readonly string[]> {
  const names = [...new Set(topic ?? [FIRST_TOPIC])]
  await using client = createClient({ bootstrap, clientId: CLIENT_ID })
  const existing = new Set((await client.admin.listTopics()).map(({ name }) => name))
  for (const name of names.filter((candidate) => !existing.has(candidate)))
    await client.admin.createTopic({ name }).catch((error: unknown) => {
      // A client that connected as soon as the port opened may have created the topic already.
      if (!(error instanceof KafkaError) || error.code !== ErrorCode.TOPIC_ALREADY_EXISTS) throw error
    })
  if (topic !== undefined || existing.has(FIRST_TOPIC)) return names
  const producer = client.producer({ lingerMs: 0 })
  const lines = [
    'Welcome to Millrace.',
    'This topic was created for you.',
    'Write to it, and read it from anywhere that speaks Kafka.',
  ]
  await Promise.all(
    lines.map((value, at) => producer.send({ topic: FIRST_TOPIC, partition: 0, key: `line-${at + 1}`, value })),
  )
  return names
}

function stopAtSignal(cluster: DevCluster, options: DevOptions): void {
  // Ignore output errors: the nodes must be stopped even if the terminal has been closed.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined)
  const stop = (): void => {
    if (options.json !== true) print('\nstopping\n')
    cluster.stop().then(
      () => process.exit(0),
      (error: unknown) => {
        printError(`The cluster did not stop cleanly: ${String(error)}\n`)
        process.exit(1)
      },
    )
  }
  onShutdownSignal(stop, (signal) => {
    cluster.kill()
    process.exit(signalExitCode(signal))
  })
}
