import type { MillraceError } from '@millrace/base'
import { basicWorld } from '@millrace/runtime/basic-world'
import type { ServiceDefinition, ServiceSupervisor } from '@millrace/server/services'
import { report } from '../failure.ts'
import { printError } from '../output.ts'
import type { DevConsoleSettings } from '../services/dev-console.ts'
import { type SharedMemory, superviseServices } from '../services/launch.ts'
import { type DevCluster, LOOPBACK, ownUrl } from './cluster.ts'
import { consolePort } from './free-ports.ts'
import { devLogger, type DevLogOptions } from './logger.ts'

interface EmbeddedConsoleOptions {
  readonly bootstrap: readonly string[]
  /** The bind address. Defaults to 127.0.0.1. */
  readonly host?: string | undefined
  /** The console's port. Defaults to 8080, or the next free port. */
  readonly port?: number | undefined
  readonly supervisor: ServiceSupervisor
}

/**
 * How long to delay the console's startup, so that Kafka clients are served first. A request to the console starts it
 * immediately.
 */
const START_AFTER_MS = 3_000

/** Creates the supervisor that runs the console and, for an in-process node, the schema registry. */
export function devSupervisor(memory: SharedMemory, options: DevLogOptions = {}): ServiceSupervisor {
  return superviseServices(devLogger(options), memory)
}

/**
 * Adds a console to a development cluster. The console does not belong to any node, so it stays up when a node is
 * killed. On shutdown, it stops before the cluster.
 */
export function withConsole(cluster: DevCluster, options: EmbeddedConsoleOptions): DevCluster {
  return {
    ...cluster,
    openConsole: (registry = null) => open(options, registry).catch(failed),
    stop: async () => {
      await options.supervisor.stop()
      await cluster.stop()
    },
  }
}

/** Resolves with the URL of the console. */
async function open(options: EmbeddedConsoleOptions, registry: string | null): Promise<string> {
  const settings = (): DevConsoleSettings => ({ bootstrap: options.bootstrap, registry, port })
  const service: ServiceDefinition = { name: 'development console', settings, failed }
  const port = await listen(service, options)
  setTimeout(() => options.supervisor.start(service), START_AFTER_MS).unref()
  return ownUrl(options.host, port)
}

async function listen(
  service: ServiceDefinition,
  { supervisor, host = LOOPBACK, port }: EmbeddedConsoleOptions,
): Promise<number> {
  for (;;) {
    const at = { host, port: port ?? (await consolePort(host)) }
    try {
      return (await supervisor.listen(service, basicWorld().streams, at)).port
    } catch (error) {
      // Try again if another process took the free port first.
      if (port !== undefined || (error as MillraceError).code !== 'PORT_TAKEN') throw error
    }
  }
}

function failed(error: unknown): null {
  printError('The cluster runs without a console:\n')
  report(error)
  return null
}
