import type { Client } from '@millrace/client'
import type { NodeEndpoints } from '@millrace/diagnostics'
import type { SchemaRegistry } from '@millrace/registry'

/** How the console reaches a cluster, and who may use it. */
export interface ConsoleCluster {
  /** Sees the whole cluster: it reads the snapshot from which all pages are made. The console closes it. */
  readonly client: Client
  /** The HTTP endpoints of Millrace's nodes; null for clusters that have none. */
  readonly nodes: NodeEndpoints | null
  /** Has the schemas with which records were written, if there is a registry. People see the subjects that the rules for topics allow them. */
  readonly schemas?: SchemaRegistry | null
  readonly entrance: Entrance
  /** What pages call the cluster. Default: its id. */
  readonly name?: string
}

export type Entrance =
  /** Everybody who reaches the console sees what `client` sees. `mayChange` is for consoles that only this machine reaches. */
  | { readonly kind: 'open'; readonly mayChange: boolean }
  /** People log in as users of the cluster, and may do there what these may. */
  | { readonly kind: 'login'; enter(login: ConsoleLogin): Promise<Entered> }

export interface ConsoleLogin {
  readonly user: string
  readonly password: string
  /** The address from which the browser came. */
  readonly host: string
  /** Who the browser is by its certificate, where servers ask for one. */
  readonly certificateSubject: string | undefined
}

export type Entered =
  /** `client` does everything in the name of the user. The console closes it. */
  | { readonly user: string; readonly client: Client }
  /** Why nobody is let in, in a sentence for the person who tries. */
  | { readonly refusal: string }
