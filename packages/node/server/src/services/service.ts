import type { Server } from 'node:http'
import type { World } from '@millrace/base'
import type { HttpLimits } from '../http/connections.ts'
import type { Remote } from './channel.ts'
import type { NodeMethods } from './protocol.ts'
import type { Connect } from './stream-relay.ts'

/** The subset of `World` that services use. They have no disk, and their connections go through the node. */
export type ServiceWorld = Pick<World, 'clock' | 'timers' | 'random' | 'compute' | 'log'>

/** The context passed to a service in the service process. */
export interface ServiceContext {
  readonly name: string
  readonly world: ServiceWorld
  readonly node: Remote<NodeMethods>
  readonly connect: Connect
  /** Passes the connections that the node accepts for this service to an HTTP server. */
  readonly serve: (server: Server, options: ServeOptions) => Promise<Served>
}

export interface ServeOptions {
  readonly limits: HttpLimits
  /** Properties to set on each relayed socket, for servers that expect a real Node socket. */
  readonly socket?: { readonly encrypted?: boolean; readonly localPort?: number }
}

export interface Served {
  /** The server's URL. It is always empty, because only the node knows the address. */
  readonly url: string
  /** Closes the connections when `answered` resolves, or immediately if it is omitted. */
  close(answered?: Promise<void>): Promise<void>
}

export interface RunningService {
  /** Handles the node's own requests. A service has this method instead of an HTTP server. */
  respond?(message: never): Promise<unknown>
  close(): Promise<void>
}

/** The start function of each service, by name. Each receives its service's settings. */
export type ServiceStarters = Readonly<
  Record<string, (context: ServiceContext, settings: never) => Promise<RunningService>>
>
