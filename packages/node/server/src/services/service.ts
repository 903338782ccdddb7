import type { Server } from 'node:http'
import type { World } from '@millrace/base'
import type { HttpLimits } from '../http/connections.ts'
import type { Remote } from './channel.ts'
import type { NodeMethods } from './protocol.ts'
import type { Connect } from './stream-relay.ts'

/** The part of a world that services use. They have no disk, and their connections are those of the node. */
export type ServiceWorld = Pick<World, 'clock' | 'timers' | 'random' | 'compute' | 'log'>

/** What a service gets in the service process. */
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
  /** Properties of Node's sockets that the server reads. */
  readonly socket?: { readonly encrypted?: boolean; readonly localPort?: number }
}

export interface Served {
  /** It is empty, because only the node knows the address. */
  readonly url: string
  /** Closes the connections when `answered` resolves, or at once without it. */
  close(answered?: Promise<void>): Promise<void>
}

export interface RunningService {
  close(): Promise<void>
}

/** The functions that start services, by name. Each gets the settings with which its service was added. */
export type ServiceStarters = Readonly<
  Record<string, (context: ServiceContext, settings: never) => Promise<RunningService>>
>
