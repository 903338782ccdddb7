import { argument, ErrorCode, MillraceError } from '@millrace/base'
import {
  AlterUserScramCredentialsApi,
  type AlterUserScramCredentialsRequest,
  type AlterUserScramCredentialsResponse,
  DescribeUserScramCredentialsApi,
} from '@millrace/protocol'
import { pbkdf2, randomBytes } from 'node:crypto'
import { promisify } from 'node:util'
import { checkResponse } from '../cluster/check-response.ts'
import { KafkaError } from '../errors.ts'
import { check } from '../options.ts'
import { describeConfigs } from './configs.ts'
import { namedArguments, options as limits, texts } from './arguments.ts'
import type { AdminCall, AdminCalls, CallOptions } from './calls.ts'
import { unwrapAll, toChangeOutcome, type Outcome, captureOutcome } from './outcomes.ts'

const { listOf, objectOf, oneOf, optional, text, integerAtLeast } = argument

const MECHANISMS = {
  'SCRAM-SHA-256': { code: 1, digest: 'sha256', bytes: 32 },
  'SCRAM-SHA-512': { code: 2, digest: 'sha512', bytes: 64 },
} as const

/** The name of a SASL mechanism. */
export type ScramMechanism = keyof typeof MECHANISMS

/** The credentials of a user, without the password. */
export interface ScramUser {
  readonly user: string
  readonly credentials: readonly { readonly mechanism: ScramMechanism; readonly iterations: number }[]
}

/** A credential to be deleted. */
export interface ScramCredential {
  readonly user: string
  readonly mechanism: ScramMechanism
}

/** A credential to be set. */
export interface NewScramCredential extends ScramCredential {
  readonly password: string
  /** The iteration count: 4096 to 16384. Default 4096. */
  readonly iterations?: number
}

/**
 * A SCRAM credential as a cluster stores it. A broker can use it to verify a login, but a client cannot use it to log
 * in.
 */
export interface StoredScramCredential extends ScramCredential {
  readonly iterations: number
  readonly salt: Uint8Array
  readonly storedKey: Uint8Array
  readonly serverKey: Uint8Array
}

const SALT_BYTES = 32
const ITERATIONS = 4_096
const derive = promisify(pbkdf2)

/** Lists, sets and deletes SCRAM credentials. Passwords are hashed in the client and never sent. */
export class ScramAdmin {
  private readonly calls: AdminCalls

  constructor(calls: AdminCalls) {
    this.calls = calls
  }

  /** All users with a credential. */
  async list(options: CallOptions = {}): Promise<readonly ScramUser[]> {
    check('admin.scram.list', SCRAM.list, { options })
    return this.calls.retry(options, 'SCRAM users', async (call) => {
      const response = await call.sendToAny(DescribeUserScramCredentialsApi, { users: null })
      checkResponse(response, 'SCRAM users')
      return response.results.map(({ user, credentialInfos }) => toUser(user, credentialInfos))
    })
  }

  /**
   * Returns the credentials of the given users, in input order. Rejects with `BatchError` (RESOURCE_NOT_FOUND) if a
   * user has no credential.
   */
  async describe(users: readonly string[], options: CallOptions = {}): Promise<readonly ScramUser[]> {
    check('admin.scram.describe', SCRAM.describe, { users, options })
    const outcomes = await this.calls.run(options, (call) =>
      call.runBatch('SCRAM users', users, async (open): Promise<readonly Outcome<ScramUser>[]> => {
        const response = await call.sendToAny(DescribeUserScramCredentialsApi, {
          users: open.map((name) => ({ name })),
        })
        checkResponse(response, 'SCRAM users')
        const results = new Map(response.results.map((result) => [result.user, result]))
        return open.map((user) =>
          captureOutcome(() => {
            const result = results.get(user)
            checkResponse(result, `user ${user}`)
            return toUser(user, result?.credentialInfos ?? [])
          }),
        )
      }),
    )
    return unwrapAll('users', outcomes)
  }

  /**
   * Sets passwords, replacing any existing credential for the same user and mechanism. Millrace closes the connections
   * that use a replaced password, unless the password and the iterations stay the same. Rejects with `BatchError` if
   * any credential fails.
   */
  async set(credentials: readonly NewScramCredential[], options: CallOptions = {}): Promise<void> {
    check('admin.scram.set', SCRAM.set, { credentials, options })
    credentials.forEach(checkPassword)
    const outcomes = await this.calls.run(options, async (call) => {
      const salts = await readSalts(call, credentials)
      const upsertions = await Promise.all(credentials.map((given) => hashCredential(given, salts)))
      return call.runBatch('SCRAM credentials', upsertions, (open) =>
        alter(call, { deletions: [], upsertions: open }, open),
      )
    })
    unwrapAll('credentials', outcomes)
  }

  /**
   * Imports stored credentials from another cluster, so that users keep their passwords. This works only with Millrace
   * brokers. Apache Kafka would mistake the stored keys for a password.
   */
  async import(credentials: readonly StoredScramCredential[], options: CallOptions = {}): Promise<void> {
    check('admin.scram.import', SCRAM.import, { credentials, options })
    const upsertions = credentials.map(({ user: name, mechanism, iterations, salt, storedKey, serverKey }) => {
      const { code, bytes } = MECHANISMS[mechanism]
      if (storedKey.length !== bytes || serverKey.length !== bytes)
        throw new MillraceError(
          'CONFIG_INVALID',
          `admin.scram.import: the keys of user ${name} must have ${bytes} bytes`,
          {
            fix: 'Pass the stored key and the server key as the other cluster has stored them.',
          },
        )
      return { name, mechanism: code, iterations, salt, saltedPassword: Buffer.concat([storedKey, serverKey]) }
    })
    const outcomes = await this.calls.run(options, async (call) => {
      await checkImports(call)
      return call.runBatch('SCRAM credentials', upsertions, (open) =>
        alter(call, { deletions: [], upsertions: open }, open),
      )
    })
    unwrapAll('credentials', outcomes)
  }

  /**
   * Deletes credentials. Rejects with `BatchError` if any credential fails, for example with RESOURCE_NOT_FOUND if it
   * does not exist.
   */
  async delete(credentials: readonly ScramCredential[], options: CallOptions = {}): Promise<void> {
    check('admin.scram.delete', SCRAM.delete, { credentials, options })
    const deletions = credentials.map(({ user, mechanism }) => ({ name: user, mechanism: MECHANISMS[mechanism].code }))
    const outcomes = await this.calls.run(options, (call) =>
      call.runMutations(
        'SCRAM credentials',
        deletions,
        (open) => alter(call, { deletions: open, upsertions: [] }, open),
        ErrorCode.RESOURCE_NOT_FOUND,
      ),
    )
    unwrapAll('credentials', outcomes)
  }
}

/** A broker setting whose presence shows that the broker can import credentials. */
const IMPORT_MARKER_SETTING = 'producer.id.first'

async function checkImports(call: AdminCall): Promise<void> {
  await call.retry('brokers', () => call.cluster.refreshBrokers())
  const name = String(call.cluster.brokerIds[0])
  const [settings] = await describeConfigs(call, [{ type: 'broker', name }], { documentation: false })
  if (settings instanceof Error) throw settings
  if (settings?.some(({ name }) => name === IMPORT_MARKER_SETTING) === true) return
  throw new KafkaError(
    ErrorCode.UNSUPPORTED_VERSION,
    'SCRAM credentials',
    'this cluster cannot import stored credentials',
  )
}

/** The generic validation cannot check a password, because it would quote the password in its error message. */
function checkPassword({ user, password }: NewScramCredential): void {
  if (typeof password !== 'string' || password === '')
    throw new MillraceError('CONFIG_INVALID', `admin.scram.set: the password of user ${user} must be a string`, {
      fix: 'Pass a non-empty password.',
    })
}

/**
 * Reads the users' current salts, by mechanism code and user. With the same salt, an unchanged password gives the same
 * credential, which is how brokers know that it has not changed. Apache Kafka reports no salts.
 */
async function readSalts(call: AdminCall, credentials: readonly ScramCredential[]): Promise<Salts> {
  const users = [...new Set(credentials.map(({ user }) => user))].map((name) => ({ name }))
  const { results } = await call.retry('SCRAM users', () => call.sendToAny(DescribeUserScramCredentialsApi, { users }))
  return new Map(
    results.flatMap(({ user, credentialInfos }) =>
      credentialInfos.map(({ mechanism, salt }) => [`${mechanism} ${user}`, salt] as const),
    ),
  )
}

type Salts = ReadonlyMap<string, Uint8Array | null>

async function hashCredential(
  { user, mechanism, password, iterations = ITERATIONS }: NewScramCredential,
  salts: Salts,
) {
  const { code, digest, bytes } = MECHANISMS[mechanism]
  const salt = salts.get(`${code} ${user}`) ?? randomBytes(SALT_BYTES)
  const saltedPassword = await derive(password, salt, iterations, bytes, digest)
  return { name: user, mechanism: code, iterations, salt, saltedPassword }
}

/**
 * Sends all changes in one request, so that users can replace or delete all their own passwords before their connection
 * is closed. Apache Kafka rejects two changes of one user, so it gets those again with one request per mechanism.
 */
async function alter(
  call: AdminCall,
  { deletions, upsertions }: AlterUserScramCredentialsRequest,
  changes: readonly Change[],
): Promise<readonly Outcome<void>[]> {
  const results = new Map<Change, AlterUserScramCredentialsResponse['results'][number] | undefined>()
  const send = async (batch: readonly Change[]): Promise<void> => {
    const included = new Set(batch)
    const response = await call.sendToController(AlterUserScramCredentialsApi, {
      deletions: deletions.filter((change) => included.has(change)),
      upsertions: upsertions.filter((change) => included.has(change)),
    })
    const byUser = new Map(response.results.map((result) => [result.user, result]))
    for (const change of batch) results.set(change, byUser.get(change.name))
  }
  await send(changes)
  const rejected = changes.filter((change) => results.get(change)?.errorCode === ErrorCode.DUPLICATE_RESOURCE)
  for (const batch of Map.groupBy(rejected, ({ mechanism }) => mechanism).values()) await send(batch)
  return changes.map((change) => toChangeOutcome(results.get(change), `user ${change.name}`))
}

type Change = AlterUserScramCredentialsRequest['deletions'][number]

function toUser(
  user: string,
  infos: readonly { readonly mechanism: number; readonly iterations: number }[],
): ScramUser {
  const names = Object.keys(MECHANISMS) as readonly ScramMechanism[]
  return {
    user,
    credentials: infos.flatMap(({ mechanism, iterations }) =>
      names.filter((name) => MECHANISMS[name].code === mechanism).map((name) => ({ mechanism: name, iterations })),
    ),
  }
}

const bytes: argument.Validator = { expected: 'bytes', fits: (value) => value instanceof Uint8Array }
const credential = { user: text, mechanism: oneOf(...Object.keys(MECHANISMS)) }
const newCredential = objectOf<NewScramCredential>('an object with user, mechanism and password', {
  ...credential,
  password: { expected: 'a string', fits: () => true },
  iterations: optional(integerAtLeast(1)),
})

const SCRAM = {
  list: namedArguments({ options: limits }),
  describe: namedArguments({ users: texts, options: limits }),
  set: namedArguments({
    credentials: listOf(newCredential, 'a list of { user, mechanism, password }'),
    options: limits,
  }),
  import: namedArguments({
    credentials: listOf(
      objectOf<StoredScramCredential>('a stored credential', {
        ...credential,
        iterations: integerAtLeast(1),
        salt: bytes,
        storedKey: bytes,
        serverKey: bytes,
      }),
      'a list of stored credentials',
    ),
    options: limits,
  }),
  delete: namedArguments({
    credentials: listOf(
      objectOf<ScramCredential>('an object with user and mechanism', credential, { open: true }),
      'a list of { user, mechanism }',
    ),
    options: limits,
  }),
}
