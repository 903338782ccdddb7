import { ErrorCode } from '@millrace/base'
import { type Client, KafkaError } from '@millrace/client'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { type Permissions, visibleTo } from './visible.ts'

/** How long a permission change may take to apply to lists. The cluster authorizes every access itself. */
const VALID_MS = 10_000
const WAIT_MS = 1_000

interface VisitorParts {
  /** Null if users do not log in. */
  readonly name: string | null
  readonly client: Client
  readonly mayChange: boolean
}

/** A user of the console. `client` has that user's permissions, so the cluster authorizes everything that is done with it. */
export class Visitor {
  readonly name: string | null
  readonly client: Client
  readonly mayChange: boolean
  /** How much work still needs the client. */
  private uses = 0
  private hasLeft = false
  private permissions: Promise<Permissions> | null = null
  private readUntilMs = 0
  private seen: { readonly of: ClusterSnapshot; readonly by: Permissions; readonly snapshot: ClusterSnapshot } | null =
    null

  constructor({ name, client, mayChange }: VisitorParts) {
    this.name = name
    this.client = client
    this.mayChange = mayChange
  }

  /** The part of the snapshot that the cluster would show to this user. */
  async partOf(snapshot: ClusterSnapshot): Promise<ClusterSnapshot> {
    if (this.name === null) return snapshot
    const by = await this.currentPermissions()
    if (this.seen?.of !== snapshot || this.seen.by !== by)
      this.seen = { of: snapshot, by, snapshot: visibleTo(snapshot, by) }
    return this.seen.snapshot
  }

  /** Whether this user may see brokers, clients, changes and ACLs. */
  async seesCluster(): Promise<boolean> {
    return this.name === null || (await this.currentPermissions()).seesCluster
  }

  /** Keeps the client open for work that continues after logout. Returns a function that releases it. */
  keep(): () => Promise<void> {
    this.uses++
    return async () => {
      this.uses--
      if (this.hasLeft && this.uses === 0) await this.close()
    }
  }

  /** The user has logged out. */
  async leave(): Promise<void> {
    this.hasLeft = true
    if (this.uses === 0) await this.close()
  }

  async close(): Promise<void> {
    if (this.name !== null) await this.client.close({ timeoutMs: 0 })
  }

  private currentPermissions(): Promise<Permissions> {
    const now = performance.now()
    if (this.permissions !== null && now < this.readUntilMs) return this.permissions
    const { permissions: before } = this
    this.readUntilMs = now + VALID_MS
    const reading = this.readPermissions()
    const kept = (error: unknown): Promise<Permissions> =>
      before === null || isAuthenticationFailure(error) ? reading : before
    this.permissions = before === null ? reading : Promise.race([reading.catch(kept), before.then(later)])
    const { permissions } = this
    reading.then(
      // A late result applies from now on.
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

  private async readPermissions(): Promise<Permissions> {
    const { admin } = this.client
    const [topics, groups, seesCluster] = await Promise.all([
      admin.listTopics(),
      admin.groups.list(),
      admin.acls.list({ resourceType: 'cluster' }).then(() => true, mayNot),
    ])
    return {
      topics: new Set(topics.map(({ name }) => name)),
      groups: new Set(groups.map(({ groupId }) => groupId)),
      seesCluster,
    }
  }
}

/** While the cluster does not respond, the cached permissions apply, and pages do not wait for it. */
function later(permissions: Permissions): Promise<Permissions> {
  return new Promise((resolve) => void setTimeout(() => resolve(permissions), WAIT_MS).unref())
}

/** The user was deleted, or has another password. */
function isAuthenticationFailure(error: unknown): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.SASL_AUTHENTICATION_FAILED
}

/** Listing ACLs requires Describe on the cluster. A cluster without an authorizer allows everything. */
function mayNot(error: unknown): boolean {
  if (!(error instanceof KafkaError)) throw error
  if (error.code === ErrorCode.SECURITY_DISABLED) return true
  if (error.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return false
  throw error
}
