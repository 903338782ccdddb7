import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { getOrInsert, type LogFields, type Logger } from '@millrace/base'
import { HttpConnections } from '../http/connections.ts'
import { StreamSocket } from '../http/stream-socket.ts'
import { type Channel, type Remote, type SerializedError, serializeError } from './channel.ts'
import type { LogMethods, RunnerMethods } from './protocol.ts'
import { type Accept, RelayedStreams } from './relayed-streams.ts'
import type { RunningService, Served, ServeOptions, ServiceStarters, ServiceWorld } from './service.ts'

/** The services of a node. Their packages are loaded when they start. */
export const NODE_SERVICES: ServiceStarters = {
  'schema registry': async (...args) => (await import('../registry/node-registry.ts')).startNodeRegistry(...args),
  console: async (...args) => (await import('../console/node-console.ts')).startNodeConsole(...args),
  'schema validation': async (...args) => (await import('../validation/service.ts')).startValidation(...args),
}

/** Runs the services that the supervisor at the other end of the channel asks for. */
export function runServices(channel: Channel, world: Omit<ServiceWorld, 'log'>, starters: ServiceStarters): void {
  const runner = new ServiceRunner(channel, { ...world, log: relayedLogger(channel.remote(), {}) }, starters)
  channel.serve({
    start: (name, settings) => runner.start(name, settings),
    accept: (name, id, remote) => runner.accept(name, id, remote),
    request: (name, message) => runner.request(name, message),
    ping: () => {},
    stop: () => runner.stop(),
  } satisfies RunnerMethods)
}

class ServiceRunner {
  private readonly channel: Channel
  private readonly world: ServiceWorld
  private readonly starters: ServiceStarters
  private readonly streams: RelayedStreams
  private readonly services = new Map<string, Promise<RunningService>>()
  private readonly listeners = new Map<string, PromiseWithResolvers<Accept>>()

  constructor(channel: Channel, world: ServiceWorld, starters: ServiceStarters) {
    this.channel = channel
    this.world = world
    this.starters = starters
    this.streams = new RelayedStreams(channel)
  }

  start(name: string, settings: unknown): Promise<SerializedError | null> {
    const starting = (this.starters[name] as ServiceStarters[string])(
      {
        name,
        world: this.world,
        node: this.channel.remote(),
        connect: (to, purpose, handler) => this.streams.connect(to, purpose, handler),
        serve: async (server, options) => this.serve(name, server, options),
      },
      settings as never,
    )
    this.services.set(name, starting)
    const { promise, reject } = this.listenerOf(name)
    starting.catch(reject)
    const serving = starting.then((service) => (service.respond === undefined ? promise : null))
    promise.catch(() => {})
    return serving.then(() => null, serializeError)
  }

  async request(name: string, message: unknown): Promise<unknown> {
    return (await this.services.get(name))?.respond?.(message as never)
  }

  accept(name: string, id: number, remote: string): Promise<void> {
    return this.streams.accept(id, remote, this.listenerOf(name).promise)
  }

  async stop(): Promise<void> {
    const closing = Array.from(this.services, async ([name, starting]) => {
      const service = await starting.catch(() => null)
      await service
        ?.close()
        .catch((error: unknown) => this.world.log.warn({ error }, `the ${name} stopped with an error`))
    })
    await Promise.all(closing)
  }

  private listenerOf(name: string): PromiseWithResolvers<Accept> {
    return getOrInsert(this.listeners, name, () => Promise.withResolvers<Accept>())
  }

  private serve(name: string, server: Server, options: ServeOptions): Served {
    const connections = new HttpConnections(this.world, options.limits)
    server.keepAliveTimeout = 0
    server.prependListener('request', (request: IncomingMessage, response: ServerResponse) => {
      const socket = request.socket as unknown as StreamSocket
      if (connections.begin(socket, false)) response.once('close', () => connections.endRequest(socket, false))
    })
    this.listenerOf(name).resolve((stream) => {
      const socket = Object.assign(new StreamSocket(stream), options.socket)
      connections.add(socket)
      server.emit('connection', socket)
      return socket.handler
    })
    const close = async (answered?: Promise<void>): Promise<void> => {
      await answered
      connections.closeAll()
    }
    return { url: '', close }
  }
}

/** Writes to the log of the node, which decides the level and the format. */
function relayedLogger(node: Remote<LogMethods>, bound: LogFields): Logger {
  const writer = (level: Exclude<keyof Logger, 'child'>) => (given: LogFields, event: string) => {
    const fields: Record<string, unknown> = {}
    const errors: Record<string, SerializedError> = {}
    for (const [name, value] of Object.entries({ ...bound, ...given }))
      if (value instanceof Error) errors[name] = serializeError(value)
      else fields[name] = value
    node.notify('log', { level, event, fields, errors })
  }
  return {
    debug: writer('debug'),
    info: writer('info'),
    warn: writer('warn'),
    error: writer('error'),
    child: (fields) => relayedLogger(node, { ...bound, ...fields }),
  }
}
