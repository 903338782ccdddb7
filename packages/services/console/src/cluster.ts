import type { Client } from '@millrace/client'
import type { NodeEndpoints } from '@millrace/diagnostics'
import type { SchemaRegistry } from '@millrace/registry'

/** How the console reaches a cluster, and who may use it. */
export interface ConsoleCluster {
  /** Sees the whole cluster: it reads the snapshot from which all pages are made. The console closes it. */
  readonly client: Client
  /** The HTTP endpoints of Millrace's nodes; null for clusters that have none. */
  readonly nodes: NodeEndpoints | null
  /** The schema registry, if there is one. Users see the subjects that their topic ACLs allow. */
  readonly schemas?: SchemaRegistry | null
  readonly entrance: Entrance
  /** What pages call the cluster. Default: its id. */
  readonly name?: string
}

export type Entrance =
  /** Everybody who reaches the console sees what `client` sees. `mayChange` is for consoles that only this machine reaches. */
  | { readonly kind: 'open'; readonly mayChange: boolean }
  /** Users log in with their cluster credentials, and have their cluster permissions. */
  | { readonly kind: 'login'; enter(login: ConsoleLogin): Promise<Entered> }

export interface ConsoleLogin {
  readonly user: string
  readonly password: string
  /** The IP address of the browser. */
  readonly host: string
  /** The principal of the browser's client certificate, if the server requests one. */
  readonly certificateSubject: string | undefined
}

export type Entered =
  /** `client` is authenticated as the user. The console closes it. */
  | { readonly user: string; readonly client: Client }
  /** Why authentication failed, in a sentence for the user. */
  | { readonly refusal: string }
