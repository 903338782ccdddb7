import { randomBytes } from 'node:crypto'
import { MillraceError } from '@millrace/base'
import { type Admin, type Application, aclsFor, type ConnectionOptions, type NewAcl } from '@millrace/client'
import { IAM_REGION, signIamToken } from './imitation/iam-tokens.ts'
import type { ImitatedService } from './imitation/services.ts'
import { caCertificate, jaasText, securedListener } from './secured-listener.ts'

/** The security options of a test cluster. */
export interface SecurityOptions {
  /**
   * Passwords by user name. Clients must then use TLS, trust the CA in `cluster.ca`, and authenticate with SASL PLAIN
   * or SCRAM.
   */
  readonly users?: Readonly<Record<string, string>>
  /** Enables authorization, with these ACLs, for example from `aclsFor`. Like `users`, it requires TLS and SASL. */
  readonly acls?: readonly NewAcl[]
  /**
   * Makes the cluster require TLS, SASL and ACLs, with `cluster.client` and `cluster.connection` using an ordinary user
   * instead of a super user. Default: true if `MILLRACE_TEST_SECURED` is 1 and the test sets no `users`, `acls` or
   * security settings.
   */
  readonly secured?: boolean
}

/** How one user connects to a test cluster. */
export interface TestLogin {
  readonly user: string
  /** The connection options for `createClient`, `app.run` and similar functions. */
  readonly connection: ConnectionOptions & { readonly bootstrap: string[] }
  /** `connection` expressed as Kafka client properties, for a properties file. */
  readonly clientProperties: Readonly<Record<string, string>>
}

/** An application under test. By default, its user gets a generated name. */
export type TestApplication = Omit<Application, 'user'> & {
  /** The user who gets the ACLs. Default: a new one with a name such as `producer-1`. */
  readonly user?: string
}

type Mechanism = 'PLAIN' | 'SCRAM-SHA-512' | 'AWS_MSK_IAM'
type Properties = Readonly<Record<string, string>>

/** The cluster's own methods authenticate as this user, so that they work whatever the ACLs are. */
const SUPER_USER = 'test-cluster'
/** The user that `cluster.connection` logs in as when `secured` is set. */
const ORDINARY_USER = 'test-application'
const ORDINARY_ACLS = (['topic', 'group', 'transactional-id', 'cluster'] as const).map((resourceType): NewAcl => ({
  resourceType,
  resourceName: resourceType === 'cluster' ? 'kafka-cluster' : '*',
  principal: `User:${ORDINARY_USER}`,
  operation: 'all',
}))

const AUTHORIZER = 'authorizer.class.name'
const STANDARD_AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
const SECURITY_SETTING = /^(authorizer\.|super\.users|allow\.everyone|ssl\.|sasl\.|listener|advertised\.listeners)/
const SCRAM_MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const

/** The users and ACLs of a test cluster, and the settings with which its nodes enforce them. */
export class ClusterSecurity {
  /** Whether clients need TLS and SASL. */
  readonly isSecured: boolean
  /** The security settings for every node. They override any settings that the test passes. */
  readonly nodeProperties: Properties
  private readonly bootstrap: string[]
  private readonly users: Properties
  private readonly acls: readonly NewAcl[]
  private readonly hasAuthorizer: boolean
  private readonly defaultUser: string
  /** The SASL mechanism of the cluster's initial users. */
  private readonly mechanism: Mechanism
  private readonly passwords: Map<string, string>
  private applications = 0

  constructor(
    bootstrap: string[],
    options: SecurityOptions & { readonly imitate?: ImitatedService },
    properties: Properties,
  ) {
    const { users, acls } = options
    const isDefault = users === undefined && acls === undefined && !Object.keys(properties).some(isSecuritySetting)
    const secured = options.secured ?? (isDefault && process.env['MILLRACE_TEST_SECURED'] === '1')
    this.bootstrap = bootstrap
    this.users = users ?? {}
    this.acls = [...(secured ? ORDINARY_ACLS : []), ...(acls ?? [])]
    this.mechanism = options.imitate === 'msk-iam' ? 'AWS_MSK_IAM' : 'PLAIN'
    this.isSecured = secured || this.mechanism === 'AWS_MSK_IAM' || users !== undefined || acls !== undefined
    this.hasAuthorizer = secured || acls !== undefined || (this.isSecured && Boolean(properties[AUTHORIZER]))
    this.defaultUser = secured ? ORDINARY_USER : SUPER_USER
    const passwords = { ...users, [SUPER_USER]: newPassword(), [this.defaultUser]: newPassword() }
    this.passwords = new Map(Object.entries(passwords))
    const superUsers = [properties['super.users'] ?? '', `User:${SUPER_USER}`]
      .filter((principal) => principal !== '')
      .join(';')
    this.nodeProperties = {
      ...(this.isSecured && securedListener(passwords)),
      ...(this.hasAuthorizer && {
        [AUTHORIZER]: properties[AUTHORIZER] || STANDARD_AUTHORIZER,
        'super.users': superUsers,
      }),
    }
  }

  get superUser(): TestLogin {
    return this.createLogin(SUPER_USER, 'PLAIN')
  }

  /** The login of `cluster.client`. */
  get defaultLogin(): TestLogin {
    return this.createLogin(this.defaultUser, this.mechanism)
  }

  login(user: string): TestLogin {
    if (this.passwords.has(user))
      return this.createLogin(user, Object.hasOwn(this.users, user) ? this.mechanism : 'SCRAM-SHA-512')
    throw new MillraceError('REQUEST_REFUSED', `The test cluster has no user ${user}.`, {
      fix: 'Add it to the option users, or call cluster.addApplication.',
    })
  }

  password(user: string): string | undefined {
    return this.passwords.get(user)
  }

  /** Whether the option `acls` gives a user the permission that MSK requires for idempotent writes. */
  mayWriteIdempotently(user: string): boolean {
    if (!this.hasAuthorizer || user === SUPER_USER) return true
    const matching = this.acls.filter(
      ({ resourceType, principal, operation }) =>
        resourceType === 'cluster' &&
        [`User:${user}`, 'User:*'].includes(principal) &&
        ['idempotent-write', 'all'].includes(operation),
    )
    return matching.length > 0 && matching.every(({ permission }) => permission !== 'deny')
  }

  /** Stores the users and ACLs of the options in a new cluster. */
  async provision(admin: Admin): Promise<void> {
    await storeUsers(admin, this.users)
    if (this.acls.length > 0) await admin.acls.create(this.acls)
  }

  /** Creates a user. If the user already exists, its password is unchanged. */
  async addUser(admin: Admin, user: string, password = newPassword()): Promise<void> {
    if (this.passwords.has(user)) return
    this.passwords.set(user, password)
    if (this.isSecured) await storeUsers(admin, { [user]: password })
  }

  /**
   * Creates the application's user if needed, and grants its ACLs. No user is stored if the cluster has no
   * authentication, and no ACLs are created if it has no authorizer.
   */
  async addApplication(admin: Admin, application: TestApplication): Promise<TestLogin> {
    const { user = `${application.kind}-${++this.applications}` } = application
    const acls = aclsFor({ ...application, user })
    await this.addUser(admin, user)
    if (this.hasAuthorizer) await admin.acls.create(acls)
    return this.login(user)
  }

  private createLogin(user: string, mechanism: Mechanism): TestLogin {
    const { bootstrap } = this
    const addresses = { 'bootstrap.servers': bootstrap.join() }
    if (!this.isSecured) return { user, connection: { bootstrap }, clientProperties: addresses }
    const password = this.passwords.get(user) as string
    const ca = caCertificate()
    const sasl: ConnectionOptions['sasl'] =
      mechanism === 'AWS_MSK_IAM'
        ? { mechanism: 'OAUTHBEARER', token: () => signIamToken(user, password) }
        : { mechanism, username: user, password }
    return {
      user,
      connection: { bootstrap, tls: { ca }, sasl },
      clientProperties: {
        ...addresses,
        'security.protocol': 'SASL_SSL',
        'ssl.truststore.type': 'PEM',
        'ssl.truststore.certificates': ca.trim().replaceAll(/\s+/g, ' '),
        'sasl.mechanism': mechanism,
        'sasl.jaas.config': jaasConfig(mechanism, user, password),
      },
    }
  }
}

function jaasConfig(mechanism: Mechanism, user: string, password: string): string {
  if (mechanism === 'AWS_MSK_IAM')
    return `software.amazon.msk.auth.iam.IAMLoginModule required awsRegion="${IAM_REGION}" awsAccessKeyId=${jaasText(user)} awsSecretAccessKey=${jaasText(password)};`
  const module = mechanism === 'PLAIN' ? 'plain.PlainLoginModule' : 'scram.ScramLoginModule'
  return `org.apache.kafka.common.security.${module} required username=${jaasText(user)} password=${jaasText(password)};`
}

function isSecuritySetting(key: string): boolean {
  return SECURITY_SETTING.test(key)
}

function newPassword(): string {
  return randomBytes(16).toString('hex')
}

async function storeUsers(admin: Admin, passwords: Properties): Promise<void> {
  const credentials = Object.entries(passwords).map(([user, password]) => ({ user, password }))
  // Send one request per mechanism, because Kafka's protocol allows a user only once per request.
  for (const mechanism of credentials.length === 0 ? [] : SCRAM_MECHANISMS)
    await admin.scram.set(credentials.map((credential) => ({ ...credential, mechanism })))
}
