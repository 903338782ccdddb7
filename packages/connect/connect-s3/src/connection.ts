import { HeadBucketCommand, type S3Client, type S3ClientConfig } from '@aws-sdk/client-s3'
import type { ConfigKeys, ConfigOf, ConfigProblem } from '@millrace/connect'
import { createClient, describeError, isRetriable, PROVIDER_CLIENT, type S3Error } from '@millrace/s3'

/** The bucket connection settings that the sink and the source share. */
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
    doc: 'The endpoint URL of an S3-compatible service, such as http://127.0.0.1:9000. Default: AWS.',
  },
  's3.path.style.access.enabled': {
    type: 'BOOLEAN',
    default: true,
    group: 'S3',
    doc: 'Use path-style requests, with the bucket in the path instead of the hostname.',
  },
  'aws.access.key.id': {
    type: 'STRING',
    default: '',
    importance: 'HIGH',
    group: 'S3',
    doc: "The access key ID. If not set, the credentials come from the environment, the AWS CLI's files, or the machine's role.",
  },
  'aws.secret.access.key': { type: 'PASSWORD', default: '', importance: 'HIGH', group: 'S3', doc: 'The secret key.' },
  's3.credentials.provider.sts.role.arn': {
    type: 'STRING',
    default: null,
    group: 'S3',
    doc: 'An IAM role to assume: requests to S3 then use the credentials that STS issues for it.',
  },
  's3.credentials.provider.sts.role.external.id': {
    type: 'STRING',
    default: null,
    group: 'S3',
    doc: 'The external ID that the role requires.',
  },
  's3.credentials.provider.sts.role.session.name': {
    type: 'STRING',
    default: 'millrace',
    group: 'S3',
    doc: 'The role session name, which appears in the AWS logs.',
  },
  's3.credentials.provider.sts.url': {
    type: 'STRING',
    default: null,
    group: 'S3',
    doc: 'The endpoint URL of STS, if it is not that of AWS. Specific to Millrace.',
  },
  's3.part.retries': {
    type: 'INT',
    default: 3,
    min: 0,
    group: 'S3',
    doc: 'The maximum number of immediate retries of a failed request. After that the task retries with backoff, for as long as S3 is unreachable.',
  },
  's3.credentials.provider.class': {
    type: 'CLASS',
    default: null,
    ignored: true,
    group: 'S3',
    doc: 'It has no effect: without aws.access.key.id the default credential provider chain is used, and sts.role.arn names a role.',
  },
} as const satisfies ConfigKeys

export type ConnectionConfig = ConfigOf<typeof CONNECTION_KEYS>

export function s3Client(config: ConnectionConfig): S3Client {
  const { 'store.url': endpoint } = config
  const credentials = configuredCredentials(config)
  return createClient({
    region: config['s3.region'],
    forcePathStyle: config['s3.path.style.access.enabled'],
    maxAttempts: config['s3.part.retries'] + 1,
    ...(credentials !== null && { credentials }),
    ...(endpoint !== null && { endpoint }),
  })
}

type Credentials = NonNullable<S3ClientConfig['credentials']>

/** Returns the configured credentials, or null to let the AWS SDK find them. */
function configuredCredentials(config: ConnectionConfig): Credentials | null {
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
    clientConfig: { ...PROVIDER_CLIENT, region: config['s3.region'], ...(endpoint !== null && { endpoint }) },
    ...(own !== null && { masterCredentials: own }),
  }
  // Import the library lazily: it is large, and most connectors do not need it.
  return async () => (await import('@aws-sdk/credential-providers')).fromTemporaryCredentials(options)()
}

export function connectionProblems(config: ConnectionConfig): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const { 'store.url': url, 'aws.access.key.id': id, 'aws.secret.access.key': secret } = config
  if (url !== null && !/^https?:$/.test(URL.parse(url)?.protocol ?? ''))
    problems.push({
      key: 'store.url',
      message: `store.url must be a URL such as http://127.0.0.1:9000, not ${url}.`,
    })
  if ((id === '') !== (secret === ''))
    problems.push({
      key: id === '' ? 'aws.access.key.id' : 'aws.secret.access.key',
      message: 'aws.access.key.id and aws.secret.access.key must be set together.',
    })
  return problems
}

/**
 * Checks the bucket, and reports only definite failures. An outage is ignored because it may be temporary. "Access
 * denied" is ignored because the connector works without the permission for HeadBucket.
 */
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

/** Describes a failed request. The worker retries the task's call if the failure is transient. */
export function requestError(cause: unknown): Error {
  const retriable = isRetriable(cause)
  const problem = retriable ? 'S3 cannot be reached' : 'S3 rejected a request'
  return Object.assign(new Error(`${problem}: ${describeError(cause)}`, { cause }), retriable && { retriable })
}
