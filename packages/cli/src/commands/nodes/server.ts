import { formatAddress, isLoopback, type Logger, type MemoryUsers, COMMIT, VERSION } from '@millrace/base'
import { lockDirectory, processLogger, productionWorld, SystemClock } from '@millrace/runtime'
import { type Node, type NodeConfig, NodeLog, startNode } from '@millrace/server'
import { removeNodeFiles } from '../../dev/node-files.ts'
import { UsageError } from '../../failure.ts'
import { markKafkaDefaults } from '../../image/container.ts'
import { fitInto, memoryLimit, restartWithHeapFor } from '../../memory.ts'
import { missingMounts } from '../../missing-mounts.ts'
import { invalidSettings, nodeSettings, type SettingsOptions } from '../../node-settings.ts'
import { isSupervised, nodeCount } from '../../nodes/machine-nodes.ts'
import type { NodeReply, NodeRequest } from '../../nodes/node-process.ts'
import { raiseOpenFiles } from '../../open-files.ts'
import { onShutdownSignal, SHUTDOWN } from '../../signals.ts'

interface ServerOptions extends SettingsOptions {
  readonly pretty?: boolean
  /** The memory limit in bytes. */
  readonly memory?: number
  /**
   * The temporary data directory, if `millrace dev` was run without --data. When the parent process exits, the node
   * deletes its own files from this directory.
   */
  readonly temporary?: string
}

/** Runs one node until a signal stops it. */
export async function server(options: ServerOptions): Promise<void> {
  const heapWarning = restartWithHeapFor(options.memory)
  // Hide all files from other users, also those of LevelDB, which takes no mode, and of a bucket in a directory.
  process.umask(process.umask(0o077) | 0o007)
  const read = nodeSettings(options)
  const { config, withoutEffect, ignoredVariables, settings, warnings } = read
  if (options.config === undefined && settings.size === 0 && read.problems.every(({ origin }) => origin === undefined))
    throw new UsageError(
      'There are no settings for the node.',
      'Specify a properties file with --config, or set environment variables such as MILLRACE_NODE_ID.',
    )
  if (config === null) throw invalidSettings(read, options.config)
  if (!isSupervised(options.override)) nodeCount('1', config)
  const output = processLogger({ pretty: options.pretty === true, level: 'debug' })
  const nodeLog = new NodeLog({ output, clock: new SystemClock(), config })
  const log = nodeLog.logger('root')
  const world = productionWorld({ log })
  log.info({ version: VERSION, commit: COMMIT }, 'node starting')
  if (withoutEffect.length > 0)
    log.warn({ keys: withoutEffect }, 'some settings of Kafka have no effect in Millrace and are ignored')
  if (ignoredVariables.length > 0)
    log.warn({ variables: ignoredVariables }, 'some environment variables look like settings and are ignored')
  for (const warning of warnings) log.warn({}, warning)
  if (heapWarning !== null) log.warn({}, heapWarning)
  const memory = { limitBytes: memoryLimit(options.memory), users: memoryUsers(config) }
  fitInto(memory.limitBytes, memory.users, log)
  if (config.broker) raiseOpenFiles(config)
  const started = performance.now()
  const orphaned = (): void => {
    if (options.temporary !== undefined) removeNodeFiles(options.temporary, config.nodeId)
  }
  const shutdown = new Shutdown(log, orphaned)
  let node: Node | null = null
  process.on('message', (message) => void (message === SHUTDOWN || respond(node, message as NodeRequest)))
  node = await startNode(world, config, {
    lock: lockDirectory,
    log: nodeLog,
    missingMounts: missingMounts([config.metadataDir, ...config.logDirs]),
    isNew: options.temporary !== undefined || (read.replacesKafka && isAlone(config)),
    // Every broker may have to validate records. A process starts only when it is needed.
    ...(config.broker && {
      supervisor: (await import('../../services/launch.ts')).superviseServices(nodeLog.logger('services'), memory),
    }),
  })
  if (read.hasKafkaDefaults) markKafkaDefaults(config.logDirs, log)
  shutdown.started(node)
  await node.ready
  if (shutdown.begun) return
  log.info(
    {
      ms: Math.round(performance.now() - started),
      listeners: config.listeners.map(({ advertised }) => formatAddress(advertised)),
    },
    'node ready',
  )
  // The log level must not hide this line.
  if (read.replacesKafka) output.info({ lines: kafkaReadyLines(config) }, "ready for tools that wait for Kafka's log")
}

/** Whether the only voter has a loopback address, so that no controller outside the container can know it. */
function isAlone({ voters }: NodeConfig): boolean {
  return voters.length === 1 && voters.every(({ address }) => isLoopback(address.host))
}

/** Returns the texts that Testcontainers and scripts look for in the log of a starting broker. */
function kafkaReadyLines({ nodeId }: NodeConfig): readonly string[] {
  return [
    'Transitioning from RECOVERY to RUNNING',
    'Kafka Server started',
    `[KafkaServer id=${nodeId}] started (kafka.server.KafkaServer)`,
  ]
}

function memoryUsers({
  broker,
  controller,
  logDirs,
  listeners,
  registry,
  console,
  properties,
}: NodeConfig): MemoryUsers {
  const consoles = Number(console !== null)
  return {
    brokers: Number(broker),
    tieredBrokers: Number(broker && Boolean(properties.get('remote.log.storage.url'))),
    logDirectories: broker ? logDirs.length : 0,
    listeners: listeners.length,
    controllers: Number(controller),
    // A console needs memory for schemas too, so it also counts as a registry.
    registries: Number(registry !== null) + consoles,
    consoles,
  }
}

/** Answers a request from the supervisor, if this node was started by `--nodes`. */
async function respond(node: Node | null, { id, path, caller }: NodeRequest): Promise<void> {
  const found = await node?.http?.read(path, caller).catch(() => undefined)
  const response = found === undefined ? null : { ...found, body: [...found.body] }
  if (process.connected) process.send?.({ id, response } satisfies NodeReply)
}

/** Handles signals: the first one stops the node cleanly, the second one ends the process at once. */
class Shutdown {
  begun = false
  private readonly log: Logger
  private readonly orphaned: () => void
  private node: Node | null = null
  private isOrphan = false

  constructor(log: Logger, orphaned: () => void) {
    this.log = log
    this.orphaned = orphaned
    onShutdownSignal((signal) => this.begin(signal))
    // If `millrace dev` started this process, stop the node when the parent exits, which closes the IPC channel.
    if (process.send === undefined) return
    if (process.connected) process.once('disconnect', () => this.orphan())
    else this.orphan()
  }

  private orphan(): void {
    this.isOrphan = true
    this.begin('SIGHUP')
  }

  /** Called once the node has started. Stops it immediately if a signal arrived during startup. */
  started(node: Node): void {
    this.node = node
    if (this.begun) void this.stop(node)
  }

  private begin(signal: string): void {
    if (this.begun) return
    this.begun = true
    this.log.info({ signal }, 'node stopping')
    if (this.node !== null) void this.stop(this.node)
  }

  /** Stops the node. Never rejects. */
  private async stop(node: Node): Promise<void> {
    const failure = await node.stop().then(
      () => null,
      (error: Error) => error,
    )
    if (failure !== null) this.log.error({ error: failure }, 'node did not stop cleanly')
    if (this.isOrphan) this.orphaned()
    process.exit(failure === null ? 0 : 1)
  }
}
