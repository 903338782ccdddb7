import { MillraceError } from '@millrace/base'
import { type ConnectionOptions, isAuthorizationError } from '@millrace/client'
import { ClusterAuthenticator } from '@millrace/http-auth'
import { RestError } from '../subjects/rest-error.ts'
import type { RegistryAccess, RegistryUser, RequestSource } from './access.ts'
import { ClusterAuthorizer, type ClusterAuthorizerDeps } from './cluster-authorizer.ts'

interface ClusterAccessOptions extends ClusterAuthorizerDeps {
  /** See `ClusterAuthenticatorOptions`. */
  readonly claim?: string | undefined
}

/** Authenticates the users of a cluster, and authorizes them by its ACLs. */
export class ClusterAccess implements RegistryAccess {
  private readonly authenticator: ClusterAuthenticator
  private readonly authorizer: ClusterAuthorizer

  private constructor(authenticator: ClusterAuthenticator, authorizer: ClusterAuthorizer) {
    this.authenticator = authenticator
    this.authorizer = authorizer
  }

  /**
   * Resolves when the ACLs are known. Rejects if the connection has no `sasl`, or the registry may not read the ACLs.
   */
  static async open({ claim, ...deps }: ClusterAccessOptions, connection: ConnectionOptions): Promise<ClusterAccess> {
    const authenticator = new ClusterAuthenticator({
      connection: { ...connection, clientId: 'schema-registry-logins' },
      claim,
    })
    const authorizer = new ClusterAuthorizer(deps)
    await authorizer.open().catch((error: Error) => {
      if (!isAuthorizationError(error)) throw error
      const message = `The user of the registry may not read the ACLs of the cluster: ${error.message}`
      throw new MillraceError('REQUEST_REFUSED', message, { cause: error })
    })
    return new ClusterAccess(authenticator, authorizer)
  }

  /**
   * Reloads the ACLs if a reload is due. Calling this periodically ensures that reload failures are logged even when
   * there are no requests.
   */
  refresh(): Promise<void> {
    return this.authorizer.refreshIfDue()
  }

  /** False while no recent ACLs are available, so that no request can be authorized. */
  get isAvailable(): boolean {
    return this.authorizer.isAvailable
  }

  async authenticate({ headers, host }: RequestSource): Promise<RegistryUser> {
    const login = await this.authenticator.check(headers.authorization)
    if ('problem' in login) throw toRestError(login.problem)
    return this.authorizer.user(login.user, host)
  }
}

function toRestError(problem: 'needs login' | 'busy'): RestError {
  return problem === 'busy'
    ? new RestError(429, 429, 'Too many authentications are in progress. Retry in a second.')
    : new RestError(401, 401, 'Authenticate as a user of the cluster: HTTP Basic with its password, or a bearer token.')
}
