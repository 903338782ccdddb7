import type { Client } from '@millrace/client'
import type { NodeEndpoints } from '@millrace/diagnostics'
import type { SchemaRegistry } from '@millrace/registry'

/** How the console reaches a cluster, and who may use it. */
export interface ConsoleCluster {
  /** The client that reads the snapshot behind all pages, so it must see the whole cluster. The console closes it. */
  readonly client: Client
  /** The HTTP endpoints of Millrace's nodes; null for clusters that have none. */
  readonly nodes: NodeEndpoints | null
  /**
   * The schema registry client with the console's own credentials, if any. It is used for users without a
   * `UserRegistry`.
   */
  readonly schemas?: SchemaRegistry | null
  /**
   * `super.users` and `allow.everyone.if.no.acl.found`, which Apache Kafka hides. They are needed only if the registry
   * does not authorize users itself.
   */
  readonly authorizerProperties?: ReadonlyMap<string, string>
  readonly authenticator: ConsoleAuth
  /** The cluster's display name. Default: its ID. */
  readonly name?: string
}

export type ConsoleAuth =
  /**
   * There is no login: everyone sees what `client` sees. Set `mayChange` only if the console is reachable from this
   * machine alone.
   */
  | { readonly kind: 'open'; readonly mayChange: boolean }
  /** Users log in with their cluster credentials, and have their cluster permissions. */
  | { readonly kind: 'login'; logIn(login: ConsoleLogin): Promise<LoginResult> }

export interface ConsoleLogin {
  readonly user: string
  readonly password: string
  /** The IP address of the browser. */
  readonly host: string
  /** The principal of the browser's client certificate, if the server requests one. */
  readonly certificateSubject: string | undefined
}

/** The schema registry with the credentials of a user. */
export interface UserRegistry {
  readonly registry: SchemaRegistry
  /**
   * Whether the registry is known to enforce the user's ACLs. If not, the console hides unauthorized subjects itself.
   */
  readonly authorizesUser: boolean
}

export type LoginResult =
  /** A successful login. `client` is authenticated as the user, and the console closes it. */
  | { readonly user: string; readonly client: Client; readonly schemas?: UserRegistry | null }
  /** Why authentication failed, in a sentence for the user. */
  | { readonly refusal: string }
