import { argument, MillraceError } from '@millrace/base'
import { check, nonEmpty } from '../options.ts'
import { PROCESS } from '../process-world.ts'
import { loadCloudPackage, requestToken, tokenFailure } from './cloud-packages.ts'
import { type CustomSasl, customSasl } from './custom-sasl.ts'
import { oauthbearer } from './oauthbearer.ts'
import { refuseUnknown } from './options.ts'

const { objectOf, optional } = argument

/** Options of `googleManagedKafka`. */
export interface GoogleManagedKafkaOptions {
  /** The path of a credentials file. Default: Application Default Credentials. */
  readonly keyFile?: string | undefined
  /**
   * The e-mail address of the account. Default: `GOOGLE_MANAGED_KAFKA_AUTH_PRINCIPAL`, then the service account of the
   * credentials.
   */
  readonly principal?: string | undefined
}

/** The subset of `GoogleAuth` from `google-auth-library` that is used here. It caches and renews its access token. */
interface GoogleAuth {
  getClient(): Promise<{
    getAccessToken(): Promise<{ readonly token?: string | null }>
    readonly credentials: { readonly expiry_date?: number | null }
  }>
  getCredentials(): Promise<{ readonly client_email?: string }>
}

const OPTIONS = objectOf<GoogleManagedKafkaOptions>(
  'an options object',
  { keyFile: optional(nonEmpty), principal: optional(nonEmpty) },
  refuseUnknown('Use keyFile or principal.'),
)

const SCOPE = 'https://www.googleapis.com/auth/cloud-platform'
const PRINCIPAL_VARIABLE = 'GOOGLE_MANAGED_KAFKA_AUTH_PRINCIPAL'
/** The lifetime assumed for an access token that has no expiry date. */
const LIFETIME_MS = 300_000

/**
 * Authentication for Google Cloud Managed Service for Apache Kafka, for the option `sasl`. Throws `MillraceError`
 * CONFIG_INVALID for invalid options, and if the package `google-auth-library` is not installed.
 */
export function googleManagedKafka(options: GoogleManagedKafkaOptions = {}): CustomSasl {
  check('googleManagedKafka', OPTIONS, options)
  const library = loadCloudPackage('google-auth-library') as { GoogleAuth: new (options: object) => GoogleAuth }
  const newAuth = (): GoogleAuth => new library.GoogleAuth({ scopes: [SCOPE], keyFile: options.keyFile })
  const principal = options.principal ?? process.env[PRINCIPAL_VARIABLE]
  let auth = newAuth()
  const token = (): Promise<string> => {
    let unanswered: GoogleAuth | null = null
    return requestToken('Google', async () => {
      // If the last request is still pending, use a new `GoogleAuth`. The old instance would just wait for that
      // request.
      if (auth === unanswered) auth = newAuth()
      unanswered = auth
      return kafkaToken(auth, principal)
    })
  }
  return customSasl({ mechanism: 'OAUTHBEARER', exchange: () => oauthbearer({ token }) })
}

/** Builds the token that Google's brokers expect: a JWT with the access token in place of the signature. */
async function kafkaToken(auth: GoogleAuth, principal: string | undefined): Promise<string> {
  const client = await auth.getClient().catch(failed)
  const { token } = await client.getAccessToken().catch(failed)
  if (!token) return failed('the response has no access token')
  const sub = principal || (await auth.getCredentials().catch(failed)).client_email
  if (!sub)
    throw new MillraceError('CONFIG_INVALID', 'the Google credentials do not name their account', {
      fix: `Set ${PRINCIPAL_VARIABLE} to its e-mail address.`,
    })
  const nowMs = PROCESS.wallMs()
  const expiresMs = client.credentials.expiry_date ?? nowMs + LIFETIME_MS
  const header = { typ: 'JWT', alg: 'GOOG_OAUTH2_TOKEN' }
  const claims = {
    iss: 'Google',
    sub,
    scope: 'kafka',
    iat: Math.floor(nowMs / 1_000),
    exp: Math.floor(expiresMs / 1_000),
  }
  return [JSON.stringify(header), JSON.stringify(claims), token]
    .map((part) => Buffer.from(part).toString('base64url'))
    .join('.')
}

function failed(error: unknown): never {
  throw tokenFailure(
    'Google',
    error,
    'Check the credentials file, or the Application Default Credentials of this process.',
  )
}
