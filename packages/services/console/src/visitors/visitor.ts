import { ErrorCode } from '@millrace/base'
import { type Client, KafkaError } from '@millrace/client'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { type Rights, visibleTo } from './visible.ts'

/** How long a change of somebody's rights may take to count in lists. The cluster checks every single access itself. */
const VALID_MS = 10_000
const WAIT_MS = 1_000

interface VisitorParts {
  /** Null if people do not log in. */
  readonly name: string | null
  readonly client: Client
  readonly mayChange: boolean
}

/** A person who looks at the console. `client` has that person's rights, so the cluster decides about everything that is done with it. */
export class Visitor {
  readonly name: string | null
  readonly client: Client
  readonly mayChange: boolean
  /** How much work still needs the client. */
  private uses = 0
  private hasLeft = false
  private rights: Promise<Rights> | null = null
  private readUntilMs = 0
  private seen: { readonly of: ClusterSnapshot; readonly by: Rights; readonly snapshot: ClusterSnapshot } | null = null

  constructor({ name, client, mayChange }: VisitorParts) {
    this.name = name
    this.client = client
    this.mayChange = mayChange
  }

  /** The part of the snapshot that the cluster would show to this person. */
  async partOf(snapshot: ClusterSnapshot): Promise<ClusterSnapshot> {
    if (this.name === null) return snapshot
    const by = await this.currentRights()
    if (this.seen?.of !== snapshot || this.seen.by !== by)
      this.seen = { of: snapshot, by, snapshot: visibleTo(snapshot, by) }
    return this.seen.snapshot
  }

  /** Whether this person may see brokers, clients, changes and rights. */
  async seesCluster(): Promise<boolean> {
    return this.name === null || (await this.currentRights()).seesCluster
  }

  /** Keeps the client for work that goes on when the person has logged out. Returns what ends that. */
  keep(): () => Promise<void> {
    this.uses++
    return async () => {
      this.uses--
      if (this.hasLeft && this.uses === 0) await this.close()
    }
  }

  /** The person has logged out. */
  async leave(): Promise<void> {
    this.hasLeft = true
    if (this.uses === 0) await this.close()
  }

  async close(): Promise<void> {
    if (this.name !== null) await this.client.close({ timeoutMs: 0 })
  }

  private currentRights(): Promise<Rights> {
    const now = performance.now()
    if (this.rights !== null && now < this.readUntilMs) return this.rights
    const { rights: before } = this
    this.readUntilMs = now + VALID_MS
    const reading = this.readRights()
    const kept = (error: unknown): Promise<Rights> => (before === null || isLoginRefused(error) ? reading : before)
    this.rights = before === null ? reading : Promise.race([reading.catch(kept), before.then(later)])
    const { rights } = this
    reading.then(
      // What comes late counts from now on.
      () => {
        if (this.rights === rights) this.rights = reading
      },
      (error: unknown) => {
        if ((before === null || isLoginRefused(error)) && this.rights === rights) this.rights = null
      },
    )
    return rights
  }

  private async readRights(): Promise<Rights> {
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

/** While the cluster does not answer, the rights stay as they were, and pages do not wait for it. */
function later(rights: Rights): Promise<Rights> {
  return new Promise((resolve) => void setTimeout(() => resolve(rights), WAIT_MS).unref())
}

/** The user was deleted, or has another password. */
function isLoginRefused(error: unknown): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.SASL_AUTHENTICATION_FAILED
}

/** Who may describe the cluster may list its rules. A cluster without rules lets everybody do everything. */
function mayNot(error: unknown): boolean {
  if (!(error instanceof KafkaError)) throw error
  if (error.code === ErrorCode.SECURITY_DISABLED) return true
  if (error.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return false
  throw error
}
