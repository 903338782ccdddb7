import type { Client } from '@millrace/client'
import type { NodeEndpoints } from '@millrace/diagnostics'
import type { SchemaRegistry } from '@millrace/registry'

/** How the console reaches a cluster, and who may use it. */
export interface ConsoleCluster {
  /**
   * The client that reads the cluster snapshot. All pages use that snapshot, so the client must be authorized to see
   * the whole cluster. The console closes the client.
   */
  readonly client: Client
  /** The HTTP endpoints of Millrace's nodes; null for clusters that have none. */
  readonly nodes: NodeEndpoints | null
  /**
   * The schema registry client that uses the console's own credentials. It is the fallback for users who have no
   * registry client of their own (`UserRegistry`).
   */
  readonly schemas?: SchemaRegistry | null
  /**
   * The brokers' values of `super.users` and `allow.everyone.if.no.acl.found`, which Apache Kafka does not reveal to
   * clients. The console needs them to apply ACLs to subjects if the schema registry does not authorize users.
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
  /** A successful login. `client` is authenticated as the user. The console is responsible for closing the client. */
  | {
      readonly user: string
      readonly client: Client
      readonly schemas?: UserRegistry | null
      /** Whether the password has since been changed or removed, which ends the session. */
      readonly isRevoked?: () => Promise<boolean>
    }
  /** Why authentication failed, in a sentence for the user. */
  | { readonly refusal: string }
