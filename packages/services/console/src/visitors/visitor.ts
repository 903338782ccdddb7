import { ErrorCode, MillraceError } from '@millrace/base'
import { type Client, KafkaError } from '@millrace/client'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import type { UserRegistry } from '../cluster.ts'
import type { ConnectCluster } from '../connect/connect-watch.ts'
import { type Permissions, readPermissions, visibleTo, visibleWorkers } from './visible.ts'

/** How long permissions are cached for filtering lists. The cluster still authorizes every direct access. */
const VALID_MS = 10_000
const WAIT_MS = 1_000
/**
 * How long cached permissions stay usable when they cannot be refreshed. Their age is measured at the time of the
 * snapshot being filtered, not at the current time.
 */
const MAX_AGE_MS = 30_000

interface VisitorOptions {
  /** The user's name, or null if login is disabled. */
  readonly name: string | null
  readonly client: Client
  readonly mayChange: boolean
  readonly schemas?: UserRegistry | null
  /** The IP address from which the user has logged in. */
  readonly host?: string
}

interface DatedPermissions extends Permissions {
  /** When the permissions were read, in epoch milliseconds like the time of a snapshot. */
  readonly readMs: number
}

/**
 * A user of the console. `client` is authenticated as that user, so the cluster checks every request against the user's
 * permissions.
 */
export class Visitor {
  readonly name: string | null
  readonly client: Client
  readonly mayChange: boolean
  readonly schemas: UserRegistry | null
  readonly host: string
  /** The number of operations that still need the client. */
  private uses = 0
  private isLoggedOut = false
  private permissions: Promise<DatedPermissions> | null = null
  private reading: Promise<DatedPermissions> | null = null
  private readUntilMs = 0
  private hasSilentBroker = false
  private seen: { readonly of: ClusterSnapshot; readonly by: Permissions; readonly snapshot: ClusterSnapshot } | null =
    null

  constructor({ name, client, mayChange, schemas = null, host = '' }: VisitorOptions) {
    this.name = name
    this.client = client
    this.mayChange = mayChange
    this.schemas = schemas
    this.host = host
  }

  /** The part of the snapshot that the cluster would show to this user. */
  async visibleSnapshot(snapshot: ClusterSnapshot): Promise<ClusterSnapshot> {
    if (this.name === null) return snapshot
    this.hasSilentBroker = snapshot.brokers.some(({ isSilent }) => isSilent === true)
    const by = await this.permissionsAt(snapshot.takenMs)
    if (this.seen?.of !== snapshot || this.seen.by !== by)
      this.seen = { of: snapshot, by, snapshot: visibleTo(snapshot, by) }
    return this.seen.snapshot
  }

  /** The workers of Kafka Connect that this user may see. */
  async visibleWorkers(clusters: readonly ConnectCluster[]): Promise<readonly ConnectCluster[]> {
    return this.name === null ? clusters : visibleWorkers(clusters, await this.currentPermissions())
  }

  /** Whether this user may see brokers, clients, changes and ACLs. */
  async seesCluster(): Promise<boolean> {
    return this.name === null || (await this.currentPermissions()).seesCluster
  }

  /**
   * Keeps the user's client open for work that may continue after logout. Returns a function to call when the work is
   * done.
   */
  retain(): () => Promise<void> {
    this.uses++
    return async () => {
      this.uses--
      if (this.isLoggedOut && this.uses === 0) await this.close()
    }
  }

  /** Whether work that outlasts a request still uses the client. */
  get isWorking(): boolean {
    return this.uses > 0
  }

  /** Logs the user out. The client is closed once no work needs it. */
  async logOut(): Promise<void> {
    this.isLoggedOut = true
    if (this.uses === 0) await this.close()
  }

  async close(): Promise<void> {
    if (this.name !== null) await this.client.close({ timeoutMs: 0 })
  }

  /**
   * Returns permissions that are recent enough for a snapshot taken at `takenMs`. During a cluster outage no new
   * snapshots are taken, so the cached permissions remain valid for the last snapshot.
   */
  private async permissionsAt(takenMs: number): Promise<Permissions> {
    const cached = await this.currentPermissions()
    if (takenMs - cached.readMs <= MAX_AGE_MS || this.reading === null) return cached
    return this.reading.catch((cause: Error) => {
      const message = `The permissions of ${this.name} cannot be read: ${cause.message}`
      throw new MillraceError('UNREACHABLE', message, { cause, retriable: true })
    })
  }

  private currentPermissions(): Promise<DatedPermissions> {
    const now = performance.now()
    if (this.permissions !== null && now < this.readUntilMs) return this.permissions
    const { permissions: before } = this
    this.readUntilMs = now + VALID_MS
    const reading = (this.reading = this.readPermissions())
    const kept = (error: unknown): Promise<DatedPermissions> =>
      before === null || isAuthenticationFailure(error) ? reading : before
    this.permissions = before === null ? reading : Promise.race([reading.catch(kept), before.then(later)])
    const { permissions } = this
    reading.then(
      // Cache the new permissions for later requests, even if they arrive after this request has timed out and used the
      // old permissions.
      () => {
        if (this.permissions === permissions) this.permissions = reading
      },
      (error: unknown) => {
        if ((before === null || isAuthenticationFailure(error)) && this.permissions === permissions)
          this.permissions = null
      },
    )
    return permissions
  }

  private async readPermissions(): Promise<DatedPermissions> {
    const readMs = Date.now()
    return { ...(await readPermissions(this.client.admin, { hasSilentBroker: this.hasSilentBroker })), readMs }
  }
}

/**
 * Resolves with the cached permissions after a short timeout, so that pages do not wait for an unresponsive cluster.
 */
function later(permissions: DatedPermissions): Promise<DatedPermissions> {
  return new Promise((resolve) => void setTimeout(() => resolve(permissions), WAIT_MS).unref())
}

/** Whether the user's credentials no longer work, because the user was deleted or the password changed. */
function isAuthenticationFailure(error: unknown): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.SASL_AUTHENTICATION_FAILED
}
