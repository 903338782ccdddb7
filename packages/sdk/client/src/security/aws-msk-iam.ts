import { argument, MillraceError } from '@millrace/base'
import { check, nonEmpty } from '../options.ts'
import { PROCESS } from '../process-world.ts'
import { loadCloudPackage, requestToken, TOKEN_TIMEOUT_MS, tokenFailure } from './cloud-packages.ts'
import { type CustomSasl, customSasl } from './custom-sasl.ts'
import type { SaslMechanism } from './mechanism.ts'
import { oauthbearer } from './oauthbearer.ts'
import { refuseUnknown } from './options.ts'

const { objectOf, optional } = argument

/** An AWS access key. */
export interface AwsCredentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  /** The token that belongs to temporary credentials, such as those of an assumed role. */
  readonly sessionToken?: string | undefined
}

/**
 * Options of `awsMskIam`. Without `profile`, `roleArn` or `credentials`, the default credentials of the AWS SDK are
 * used.
 */
export interface AwsMskIamOptions {
  /**
   * The AWS region of the cluster. Default: the region in the broker's host name, then `AWS_REGION` or
   * `AWS_DEFAULT_REGION`.
   */
  readonly region?: string | undefined
  /** The profile in the AWS configuration files whose credentials are used. */
  readonly profile?: string | undefined
  /** A role that is assumed with the default credentials. */
  readonly roleArn?: string | undefined
  /** The session name under which a role is assumed. Default: that of the signer library. */
  readonly roleSessionName?: string | undefined
  /** An access key, or a credential provider of the AWS SDK. */
  readonly credentials?: AwsCredentials | (() => Promise<AwsCredentials>) | undefined
}

interface SignedToken {
  readonly token: string
  /** The token's expiry time, in milliseconds since the Unix epoch. */
  readonly expiryTime: number
}

/** The functions of `aws-msk-iam-sasl-signer-js`. */
export type Signer = Readonly<
  Record<
    `generateAuthToken${'' | 'FromProfile' | 'FromRole' | 'FromCredentialsProvider'}`,
    (options: object) => Promise<SignedToken>
  >
>

type Providers = Readonly<
  Record<
    `getCredentialsFrom${'Profile' | 'Role'}` | 'getDefaultCredentials',
    (...args: unknown[]) => () => Promise<AwsCredentials>
  >
>

const OPTIONS = objectOf<AwsMskIamOptions>(
  'an options object',
  {
    region: optional(nonEmpty),
    profile: optional(nonEmpty),
    roleArn: optional(nonEmpty),
    roleSessionName: optional(nonEmpty),
    credentials: optional({
      expected: '{ accessKeyId, secretAccessKey }, or a function that returns them',
      fits: (value) => typeof value === 'function' || isAccessKey(value),
      secret: true,
    }),
  },
  refuseUnknown('Use region, profile, roleArn, roleSessionName or credentials.'),
)

/**
 * How long a token is reused, to avoid one AWS call per connection. Keep it below the grace period of `Rejections`, so
 * that a rejected login is retried with a fresh token before the client gives up.
 */
const REUSE_MS = 2_000
const BROKER_REGION = /\.kafka(?:-serverless)?\.([a-z\d-]+)\.amazonaws\.com(?:\.cn)?$/

/**
 * IAM authentication for Amazon MSK, for the option `sasl`. Throws `MillraceError` CONFIG_INVALID for invalid options,
 * and if the package `aws-msk-iam-sasl-signer-js` is not installed.
 */
export function awsMskIam(options: AwsMskIamOptions = {}): CustomSasl {
  check('awsMskIam', OPTIONS, options)
  if ([options.profile, options.roleArn, options.credentials].filter((source) => source !== undefined).length > 1)
    throw new MillraceError(
      'CONFIG_INVALID',
      'IAM authentication takes only one of a profile, a role and an access key',
      {
        fix: 'To assume a role with particular credentials, define a profile with role_arn and source_profile.',
      },
    )
  return customSasl(iamMechanism(loadCloudPackage('aws-msk-iam-sasl-signer-js') as Signer, options))
}

export function iamMechanism(signer: Signer, options: AwsMskIamOptions): SaslMechanism {
  let last: { readonly region: string; readonly signed: Promise<SignedToken>; untilMs: number } | null = null
  const token = async (host: string): Promise<string> => {
    const region = options.region ?? defaultRegion(host)
    const nowMs = PROCESS.wallMs()
    const request = (): Promise<SignedToken> => signValid(signer, { ...options, region }).catch(failed)
    if (last?.region !== region || nowMs >= last.untilMs)
      last = { region, signed: requestToken('AWS', request), untilMs: nowMs + TOKEN_TIMEOUT_MS }
    const current = last
    try {
      const signed = await current.signed
      current.untilMs = Math.min(current.untilMs, PROCESS.wallMs() + REUSE_MS, signed.expiryTime - REUSE_MS)
      return signed.token
    } catch (error) {
      current.untilMs = 0
      throw error
    }
  }
  return { mechanism: 'OAUTHBEARER', exchange: ({ host }) => oauthbearer({ token: () => token(host) }) }
}

function failed(error: unknown): never {
  throw tokenFailure('AWS', error, 'Check the AWS credentials of this process: aws sts get-caller-identity.')
}

/**
 * Signs a token whose lifetime is in whole seconds, as Signature Version 4 requires. The signer library produces a
 * fractional lifetime if the credentials expire within 15 minutes. In that case the token is signed again, without
 * passing the credentials' expiry time.
 */
async function signValid(signer: Signer, options: AwsMskIamOptions): Promise<SignedToken> {
  const signed = await sign(signer, options)
  if (!/X-Amz-Expires=\d*[-.]/.test(Buffer.from(signed.token, 'base64url').toString())) return signed
  const { accessKeyId, secretAccessKey, sessionToken } = await resolveCredentials(options)
  const { token } = await sign(signer, { ...options, credentials: { accessKeyId, secretAccessKey, sessionToken } })
  return { ...signed, token }
}

/**
 * Resolves the credentials that `sign` would use. The credential providers are loaded from an internal file of the
 * signer package, because its main entry point does not export them.
 */
async function resolveCredentials(options: AwsMskIamOptions): Promise<AwsCredentials> {
  const { region, profile, roleArn, roleSessionName, credentials } = options
  if (credentials !== undefined) return typeof credentials === 'function' ? credentials() : credentials
  const providers = loadCloudPackage('aws-msk-iam-sasl-signer-js/dist/mskCredentialProvider.js') as Providers
  if (profile !== undefined) return providers.getCredentialsFromProfile(profile)()
  return roleArn === undefined
    ? providers.getDefaultCredentials({ region, awsRoleSessionName: roleSessionName })()
    : providers.getCredentialsFromRole(region, roleArn, roleSessionName)()
}

function sign(
  signer: Signer,
  { region, profile, roleArn, roleSessionName, credentials }: AwsMskIamOptions,
): Promise<SignedToken> {
  if (credentials !== undefined) {
    const awsCredentialsProvider = typeof credentials === 'function' ? credentials : async () => credentials
    return signer.generateAuthTokenFromCredentialsProvider({ region, awsCredentialsProvider })
  }
  if (profile !== undefined) return signer.generateAuthTokenFromProfile({ region, awsProfileName: profile })
  const session = { region, awsRoleSessionName: roleSessionName }
  return roleArn === undefined
    ? signer.generateAuthToken(session)
    : signer.generateAuthTokenFromRole({ ...session, awsRoleArn: roleArn })
}

function defaultRegion(host: string): string {
  const region = BROKER_REGION.exec(host)?.[1] || process.env['AWS_REGION'] || process.env['AWS_DEFAULT_REGION']
  if (region) return region
  throw new MillraceError('CONFIG_INVALID', `the AWS region of ${host} is unknown`, {
    fix: 'Set AWS_REGION, the option region of awsMskIam, or awsRegion in sasl.jaas.config.',
  })
}

function isAccessKey(value: unknown): boolean {
  const { accessKeyId, secretAccessKey } = (value ?? {}) as Partial<AwsCredentials>
  return nonEmpty.fits(accessKeyId) && nonEmpty.fits(secretAccessKey)
}
