import { ErrorCode, type Logger, MillraceError } from '@millrace/base'
import { type Acl as ListedAcl, type Client, type ClientOptions, KafkaError, type SaslOptions } from '@millrace/client'
import { type Acl, AclTable, type Authorizer, Operation, ResourceType, StandardAuthorizer } from '@millrace/security'
import { ClusterAuthenticator } from '@millrace/http-auth'
import { RegistryRefusal } from '../subjects/refusal.ts'
import { type RegistryAccess, type RegistryUser, aclsForSubjects } from './access.ts'

/** How long a change of the ACLs may take to apply. */
const VALID_MS = 10_000

/** What the authorizer of the nodes knows beside its ACLs. */
export interface AuthorizerSettings {
  readonly superUsers: readonly string[]
  readonly allowWithoutAcls: boolean
}

interface ClusterAccessParts {
  readonly client: Client
  readonly log: Logger
  readonly authenticator: ClusterAuthenticator
  readonly settings: AuthorizerSettings
}

/** Authenticates the users of a cluster, and authorizes them by its ACLs. */
export class ClusterAccess implements RegistryAccess {
  private readonly parts: ClusterAccessParts
  /** Null if the cluster has no authorizer, so that every authenticated user may do everything. */
  private authorizer: Authorizer | null = null
  private readUntilMs = 0
  private reading: Promise<void> | null = null

  private constructor(parts: ClusterAccessParts) {
    this.parts = parts
  }

  /** Rejects if the registry may not read the ACLs. */
  static async open(
    parts: Omit<ClusterAccessParts, 'authenticator'>,
    connection: ClientOptions & { readonly sasl: SaslOptions },
  ): Promise<ClusterAccess> {
    const authenticator = new ClusterAuthenticator({
      connection: { ...connection, clientId: 'schema-registry-logins' },
      claim: 'sub',
    })
    const access = new ClusterAccess({ ...parts, authenticator })
    await access.read()
    return access
  }

  async enter({ headers, host }: Parameters<RegistryAccess['enter']>[0]): Promise<RegistryUser> {
    const login = await this.parts.authenticator.check(headers.authorization)
    if ('problem' in login) throw refusalFor(login.problem)
    await this.refresh()
    const { authorizer } = this
    const caller = { principal: { type: 'User', name: login.user }, host }
    return {
      name: login.user,
      may: (operation, type, name) => authorizer?.isAllowed(caller, operation, type, name) ?? true,
    }
  }

  /** While the cluster does not respond, the ACLs stay as they were. */
  private async refresh(): Promise<void> {
    if (performance.now() < this.readUntilMs) return
    this.reading ??= this.read()
      .catch((error: unknown) => {
        this.readUntilMs = performance.now() + VALID_MS
        this.parts.log.warn({ error }, 'the ACLs of the cluster cannot be read, those read before still apply')
      })
      .finally(() => (this.reading = null))
    await this.reading
  }

  private async read(): Promise<void> {
    const listed = await this.parts.client.admin.acls.list().catch(withoutAuthorizer)
    this.authorizer = listed === null ? null : authorizerWith(listed, this.parts.settings)
    this.readUntilMs = performance.now() + VALID_MS
  }
}

function refusalFor(problem: 'needs login' | 'busy'): RegistryRefusal {
  return problem === 'busy'
    ? new RegistryRefusal(429, 429, 'Too many authentications are in progress. Retry in a second.')
    : new RegistryRefusal(
        401,
        401,
        'Authenticate as a user of the cluster: HTTP Basic with its password, or a bearer token.',
      )
}

function withoutAuthorizer(error: unknown): null {
  if (!(error instanceof KafkaError)) throw error
  if (error.code === ErrorCode.SECURITY_DISABLED) return null
  if (error.code !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED) throw error
  throw new MillraceError('REQUEST_REFUSED', 'The user of the registry may not read the ACLs of the cluster.', {
    cause: error,
    fix: 'Allow it to describe the cluster: millrace acl add --cluster --user NAME --allow describe,describe-configs',
  })
}

function authorizerWith(listed: readonly ListedAcl[], settings: AuthorizerSettings): Authorizer {
  const acls = new AclTable()
  for (const one of listed) {
    const acl = aclOf(one)
    if (acl !== null) acls.add(acl)
  }
  return new StandardAuthorizer(aclsForSubjects(acls), settings)
}

/** Null for what only newer brokers know. */
function aclOf({ resourceType, patternType, operation, permission, ...rest }: ListedAcl): Acl | null {
  const type = numberOf(ResourceType, resourceType)
  const allowed = numberOf(Operation, operation)
  if (type === null || allowed === null || patternType === 'unknown' || permission === 'unknown') return null
  return { ...rest, resourceType: type, operation: allowed, pattern: patternType, permission }
}

/** The client has the names of the protocol in lower case and with hyphens. */
function numberOf<T extends number>(numbers: Readonly<Record<string, T>>, name: string): T | null {
  return numbers[name.toUpperCase().replaceAll('-', '_')] ?? null
}
