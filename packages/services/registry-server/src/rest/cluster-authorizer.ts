import { setTimeout as sleep } from 'node:timers/promises'
import { isRetriable, type Logger, MillraceError } from '@millrace/base'
import { type Acl as ListedAcl, type Client, findAuthorizationError, isAuthorizationError } from '@millrace/client'
import { listAcls } from '@millrace/http-auth'
import { type Acl, AclTable, type Authorizer, Operation, ResourceType, StandardAuthorizer } from '@millrace/security'
import { aclsForSubjects, type RegistryUser, registryUser } from './access.ts'

/** How long ACLs are cached, and so how long a change may take to apply. */
const VALID_MS = 10_000
/** If the ACLs cannot be refreshed, the cached ACLs apply up to this age. After that, all requests are refused. */
const MAX_AGE_MS = 30_000
/** How long a request waits for a refresh before it uses the cached ACLs. */
const WAIT_MS = 3_000
const RETRY_MS = 1_000
const TIMEOUT_MS = 5_000
const REMINDER_MS = 60_000
/** How many brokers to query for their settings, in case one is down. */
const ASKED_BROKERS = 3

const SUPER_USERS = 'super.users'
const ALLOW_EVERYONE = 'allow.everyone.if.no.acl.found'

/** The broker settings that affect authorization. */
export interface AuthorizerSettings {
  readonly superUsers: readonly string[]
  readonly allowWithoutAcls: boolean
}

/** Extracts the authorizer settings from a properties file or a broker's configuration. */
export function authorizerSettings(properties: ReadonlyMap<string, string | null>): Partial<AuthorizerSettings> {
  const superUsers = properties.get(SUPER_USERS) ?? null
  const allowEveryone = properties.get(ALLOW_EVERYONE) ?? null
  return {
    ...(superUsers !== null && { superUsers: superUsers.split(';').map((user) => user.trim()) }),
    ...(allowEveryone !== null && { allowWithoutAcls: allowEveryone.trim().toLowerCase() === 'true' }),
  }
}

export interface ClusterAuthorizerDeps {
  /** A client that may describe the cluster and its configs. */
  readonly client: Client
  readonly log: Logger
  /** Overrides for the brokers' authorizer settings, which Apache Kafka hides. */
  readonly settings?: Partial<AuthorizerSettings>
}

/** Authorizes access to subjects in a standalone registry, using a recent copy of the cluster's ACLs and settings. */
export class ClusterAuthorizer {
  private readonly deps: ClusterAuthorizerDeps
  /** The cached authorizer (null if the cluster has none), and when it was read. */
  private known: { readonly authorizer: Authorizer | null; readonly readMs: number } | null = null
  private failure: { readonly error: Error; readonly atMs: number } | null = null
  private reading: Promise<void> | null = null
  private readonly warnedMs = new Map<string, number>()

  constructor(deps: ClusterAuthorizerDeps) {
    this.deps = deps
  }

  /**
   * Returns a `RegistryUser` whose permissions come from the cluster's current ACLs. Rejects with a retriable error if
   * the ACLs are unavailable.
   */
  async user(name: string, host: string): Promise<RegistryUser> {
    const refreshing = this.refreshIfDue()
    if (this.reading !== null) await Promise.race([refreshing, sleep(WAIT_MS, undefined, { ref: false })])
    if (!this.isRecent) await refreshing
    const { known, failure } = this
    if (known !== null && this.isAvailable)
      return registryUser({ principal: { type: 'User', name }, host }, known.authorizer)
    const message = `Nobody can be authorized, because the ACLs of the cluster cannot be read: ${failure?.error.message}`
    throw new MillraceError('UNREACHABLE', message, { retriable: true, cause: failure?.error })
  }

  /** Loads the ACLs, retrying while the cluster is unreachable. Rejects if the cluster refuses the request. */
  async open(): Promise<void> {
    for (;;)
      try {
        return await this.read()
      } catch (error) {
        if (isAuthorizationError(error) || !isRetriable(error)) throw error
        this.warn({ error }, 'cannot read the ACLs yet, retrying')
        await sleep(RETRY_MS)
      }
  }

  /** False if the ACLs cannot be refreshed and the cached ACLs have expired. */
  get isAvailable(): boolean {
    return this.failure === null || this.isRecent
  }

  private get isRecent(): boolean {
    return this.known !== null && performance.now() - this.known.readMs < MAX_AGE_MS
  }

  private async read(): Promise<void> {
    const readMs = performance.now()
    const listed = await listAcls(this.deps.client.admin)
    const authorizer = listed === null ? null : authorizerWith(listed, await this.readSettings())
    this.known = { authorizer, readMs }
    this.failure = null
  }

  /** Reloads the ACLs if a refresh is due. Logs failures instead of rejecting. */
  async refreshIfDue(): Promise<void> {
    const { known, failure } = this
    const dueMs = failure === null ? (known?.readMs ?? -Infinity) + VALID_MS : failure.atMs + RETRY_MS
    if (performance.now() < dueMs) return
    this.reading ??= this.read()
      .catch((error: Error) => {
        this.failure = { error, atMs: performance.now() }
        this.warn(
          { error },
          `cannot read the ACLs; all requests fail once the last ones are ${MAX_AGE_MS / 1000} s old`,
        )
      })
      .finally(() => (this.reading = null))
    await this.reading
  }

  /** Reads the authorizer settings. A setting that the brokers hide is assumed to grant no access. */
  private async readSettings(): Promise<AuthorizerSettings> {
    const { settings: own = {} } = this.deps
    const overridden = [
      ...(own.superUsers === undefined ? [] : [SUPER_USERS]),
      ...(own.allowWithoutAcls === undefined ? [] : [ALLOW_EVERYONE]),
    ]
    const needed = [SUPER_USERS, ALLOW_EVERYONE].filter((key) => !overridden.includes(key))
    const ofBrokers = needed.length === 0 ? new Map<string, null>() : await this.brokerSettings()
    const keys = needed.filter((key) => ofBrokers.get(key) === null)
    if (keys.length > 0)
      this.warn({ keys }, 'the brokers do not expose these settings, so only ACLs grant access; set them in --config')
    return { superUsers: [], allowWithoutAcls: false, ...authorizerSettings(ofBrokers), ...own }
  }

  /** Returns the brokers' settings, with null for hidden values. Returns an empty map if the request is denied. */
  private async brokerSettings(): Promise<ReadonlyMap<string, string | null>> {
    const { admin } = this.deps.client
    const limits = { timeoutMs: TIMEOUT_MS }
    const { brokers } = await admin.describeCluster(limits)
    try {
      const configs = await Promise.any(
        brokers.slice(0, ASKED_BROKERS).map(({ id }) => admin.brokerConfigs(id, limits)),
      )
      return new Map(configs.map(({ name, value }) => [name, value]))
    } catch (all) {
      const error = findAuthorizationError(all)
      if (error === null) throw (all as AggregateError).errors[0] ?? all
      this.warn({ error }, `cannot read ${SUPER_USERS} and ${ALLOW_EVERYONE}, so only ACLs grant access to subjects`)
      return new Map()
    }
  }

  private warn(fields: Parameters<Logger['warn']>[0], event: string): void {
    const now = performance.now()
    if (now - (this.warnedMs.get(event) ?? -Infinity) < REMINDER_MS) return
    this.warnedMs.set(event, now)
    this.deps.log.warn(fields, event)
  }
}

function authorizerWith(listed: readonly ListedAcl[], settings: AuthorizerSettings): Authorizer {
  const acls = new AclTable()
  for (const entry of listed) {
    const acl = toAcl(entry)
    if (acl !== null) acls.add(acl)
  }
  return new StandardAuthorizer(aclsForSubjects(acls), settings)
}

/** Converts a listed ACL. Returns null if it uses a value that only newer brokers know. */
function toAcl({ resourceType, patternType, operation, permission, ...rest }: ListedAcl): Acl | null {
  const type = toCode(ResourceType, resourceType)
  const allowed = toCode(Operation, operation)
  if (type === null || allowed === null || patternType === 'unknown' || permission === 'unknown') return null
  return { ...rest, resourceType: type, operation: allowed, pattern: patternType, permission }
}

/** Converts the client's name for a constant, such as `describe-configs`, to its protocol code. */
function toCode<T extends number>(numbers: Readonly<Record<string, T>>, name: string): T | null {
  return numbers[name.toUpperCase().replaceAll('-', '_')] ?? null
}
