import { HeadBucketCommand, S3Client, type S3ClientConfig } from '@aws-sdk/client-s3'
import type { ConfigKeys, ConfigOf, ConfigProblem } from '@millrace/connect'

/** How the sink and the source reach their bucket. */
export const CONNECTION_KEYS = {
  's3.bucket.name': { type: 'STRING', importance: 'HIGH', group: 'S3', doc: 'The bucket. It must exist.' },
  's3.region': {
    type: 'STRING',
    default: 'us-west-2',
    importance: 'MEDIUM',
    group: 'S3',
    doc: 'The AWS region of the bucket.',
  },
  'store.url': {
    type: 'STRING',
    default: null,
    importance: 'LOW',
    group: 'S3',
    doc: 'The address of another service with the protocol of S3, such as http://127.0.0.1:9000. Default: AWS.',
  },
  's3.path.style.access.enabled': {
    type: 'BOOLEAN',
    default: true,
    group: 'S3',
    doc: 'Name the bucket in the path of requests, not in the name of the host.',
  },
  'aws.access.key.id': {
    type: 'STRING',
    default: '',
    importance: 'HIGH',
    group: 'S3',
    doc: "The access key. Without it the credentials come from the environment, the files of the AWS command line, or the machine's role.",
  },
  'aws.secret.access.key': { type: 'PASSWORD', default: '', importance: 'HIGH', group: 'S3', doc: 'The secret key.' },
  's3.credentials.provider.sts.role.arn': {
    type: 'STRING',
    default: null,
    group: 'S3',
    doc: 'A role to assume: requests to S3 then have the credentials that STS gives for it.',
  },
  's3.credentials.provider.sts.role.external.id': {
    type: 'STRING',
    default: null,
    group: 'S3',
    doc: 'The external id that the role asks for.',
  },
  's3.credentials.provider.sts.role.session.name': {
    type: 'STRING',
    default: 'millrace',
    group: 'S3',
    doc: 'The name of the session, which the logs of AWS show.',
  },
  's3.credentials.provider.sts.url': {
    type: 'STRING',
    default: null,
    group: 'S3',
    doc: 'The address of STS, where it is not that of AWS. Only Millrace has it.',
  },
  's3.part.retries': {
    type: 'INT',
    default: 3,
    least: 0,
    group: 'S3',
    doc: 'How often a failed request is repeated at once. After that the task repeats it after pauses, for as long as S3 cannot be reached.',
  },
  's3.credentials.provider.class': {
    type: 'CLASS',
    default: null,
    ignored: true,
    group: 'S3',
    doc: 'It has no effect: without aws.access.key.id all usual places are searched for credentials, and sts.role.arn names a role.',
  },
} as const satisfies ConfigKeys

export type ConnectionConfig = ConfigOf<typeof CONNECTION_KEYS>

const CONNECT_MS = 10_000
const SILENCE_MS = 30_000

export function s3Client(config: ConnectionConfig): S3Client {
  const { 'store.url': endpoint } = config
  const credentials = credentialsOf(config)
  const client = new S3Client({
    region: config['s3.region'],
    forcePathStyle: config['s3.path.style.access.enabled'],
    maxAttempts: config['s3.part.retries'] + 1,
    requestHandler: { connectionTimeout: CONNECT_MS, socketTimeout: SILENCE_MS },
    ...(credentials !== null && { credentials }),
    // Not all other services know the newer checksums.
    ...(endpoint !== null && {
      endpoint,
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
    }),
  })
  client.middlewareStack.add((next) => (request) => next(request).catch(throwAsS3Error), { step: 'initialize' })
  return client
}

/** `$metadata` tells a failed request from a damaged object. The SDK leaves it out if a request fails before it is sent, for example without credentials. */
function throwAsS3Error(error: S3Error): never {
  throw Object.assign(error, { $metadata: error.$metadata ?? {} })
}

type Credentials = NonNullable<S3ClientConfig['credentials']>

/** Null if the library has to find them. */
function credentialsOf(config: ConnectionConfig): Credentials | null {
  const { 'aws.access.key.id': accessKeyId, 'aws.secret.access.key': secretAccessKey } = config
  const own = accessKeyId === '' ? null : { accessKeyId, secretAccessKey }
  const role = config['s3.credentials.provider.sts.role.arn']
  if (role === null) return own
  const { 's3.credentials.provider.sts.role.external.id': id, 's3.credentials.provider.sts.url': endpoint } = config
  const options = {
    params: {
      RoleArn: role,
      RoleSessionName: config['s3.credentials.provider.sts.role.session.name'],
      ...(id !== null && { ExternalId: id }),
    },
    clientConfig: { region: config['s3.region'], ...(endpoint !== null && { endpoint }) },
    ...(own !== null && { masterCredentials: own }),
  }
  // The library is large, and most connectors do not need it.
  return async () => (await import('@aws-sdk/credential-providers')).fromTemporaryCredentials(options)()
}

export function connectionProblems(config: ConnectionConfig): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const { 'store.url': url, 'aws.access.key.id': id, 'aws.secret.access.key': secret } = config
  if (url !== null && !/^https?:$/.test(URL.parse(url)?.protocol ?? ''))
    problems.push({
      key: 'store.url',
      message: `store.url must be an address such as http://127.0.0.1:9000, not ${url}.`,
    })
  if ((id === '') !== (secret === ''))
    problems.push({
      key: id === '' ? 'aws.access.key.id' : 'aws.secret.access.key',
      message: 'aws.access.key.id and aws.secret.access.key must be set together.',
    })
  return problems
}

/** Asks S3 for the bucket. Only a clear answer is a problem: S3 may be away for a while, and the right to ask is not needed for anything else. */
export async function bucketProblems(config: ConnectionConfig, signal: AbortSignal): Promise<readonly ConfigProblem[]> {
  const client = s3Client({ ...config, 's3.part.retries': 0 })
  const { 's3.bucket.name': Bucket, 's3.region': region } = config
  try {
    await client.send(new HeadBucketCommand({ Bucket }), { abortSignal: signal })
    return []
  } catch (error) {
    const status = (error as S3Error).$metadata?.httpStatusCode
    if (status === 404) return [{ key: 's3.bucket.name', message: `There is no bucket ${Bucket}. Create it first.` }]
    return status === 301 ? [{ key: 's3.region', message: `The bucket ${Bucket} is not in the region ${region}.` }] : []
  } finally {
    client.destroy()
  }
}

/** An error of the SDK. Errors of the network have no status. */
export interface S3Error extends Error {
  readonly $metadata?: { readonly httpStatusCode?: number }
}

/** Errors that pass, also where the answer has a status such as 400 or 200: S3 finds some only after it has begun to answer. */
const PASSING = /^(?:InternalError|SlowDown|ServiceUnavailable|RequestTimeout|OperationAborted|Throttl.*)$/
/** Errors without an answer that stay until somebody changes something: wrong settings, and certificates that are not accepted. */
const LASTING =
  /^(?:CredentialsProviderError|AbortError|TypeError|ERR_INVALID_URL|ERR_TLS_CERT.*|CERT_.*|.*SELF_SIGNED.*|UNABLE_TO_.*)$/
/** What the service does not do. */
const UNSUPPORTED = [501, 505]

/** Whether the same request may succeed later. */
export function isTemporary(error: unknown): boolean {
  const { name, code = '', $metadata } = error as S3Error & { readonly code?: string }
  if (PASSING.test(name)) return true
  const status = $metadata?.httpStatusCode
  if (status === undefined) return !LASTING.test(name) && !LASTING.test(code)
  return (status >= 500 && !UNSUPPORTED.includes(status)) || status === 408 || status === 429
}

/** What people need to know about a failed request: the SDK's message alone is sometimes only `UnknownError`. */
export function reasonOf(error: unknown): string {
  const { name, message, $metadata, code } = error as S3Error & { readonly code?: string }
  const status = $metadata?.httpStatusCode
  return [message || code || name, status === undefined ? null : `(${name}, status ${status})`]
    .filter(Boolean)
    .join(' ')
}
