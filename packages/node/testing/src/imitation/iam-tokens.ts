// An MSK IAM token is a base64url-encoded URL for the action `kafka-cluster:Connect`, presigned with AWS Signature
// Version 4.
import { createHash, createHmac } from 'node:crypto'

/** The region in the tokens of `cluster.connection`. Tokens of any region are accepted. */
export const IAM_REGION = 'us-east-1'
const ALGORITHM = 'AWS4-HMAC-SHA256'
const SIGNATURE = 'X-Amz-Signature'

/** Creates an IAM token, so that tests need no AWS package. */
export function signIamToken(accessKeyId: string, secret: string): string {
  const time = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '')
  const query = new URLSearchParams({
    Action: 'kafka-cluster:Connect',
    'X-Amz-Algorithm': ALGORITHM,
    'X-Amz-Credential': `${accessKeyId}/${time.slice(0, 8)}/${IAM_REGION}/kafka-cluster/aws4_request`,
    'X-Amz-Date': time,
    'X-Amz-Expires': '900',
    'X-Amz-SignedHeaders': 'host',
  })
  const url = new URL(`https://kafka.${IAM_REGION}.amazonaws.com/?${query.toString()}`)
  url.searchParams.set(SIGNATURE, signature(url, secret))
  return Buffer.from(url.href).toString('base64url')
}

/** Returns a token's access key ID, or null if its signature is wrong or it has expired. */
export function verifyIamToken(token: string, findSecret: (accessKeyId: string) => string | undefined): string | null {
  const url = URL.parse(Buffer.from(token, 'base64url').toString())
  if (url === null) return null
  const query = url.searchParams
  const [accessKeyId = ''] = credential(url)
  const secret = findSecret(accessKeyId)
  const time = query.get('X-Amz-Date')?.replace(/^(....)(..)(..T..)(..)/, '$1-$2-$3:$4:') ?? ''
  const isCurrent = Date.now() <= Date.parse(time) + 1_000 * Number(query.get('X-Amz-Expires'))
  return secret !== undefined && isCurrent && query.get(SIGNATURE) === signature(url, secret) ? accessKeyId : null
}

/** Splits `X-Amz-Credential` into the access key ID and the parts of the scope. */
function credential(url: URL): string[] {
  return url.searchParams.get('X-Amz-Credential')?.split('/') ?? []
}

function signature(url: URL, secret: string): string {
  const hash = (text: string): string => createHash('sha256').update(text).digest('hex')
  // Exclude the user agent, which signers add after signing.
  const signed = [...url.searchParams].filter(([name]) => name !== SIGNATURE && name !== 'User-Agent')
  const query = signed.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).toSorted()
  const request = ['GET', '/', query.join('&'), `host:${url.host}`, '', 'host', hash('')].join('\n')
  const scope = credential(url).slice(1)
  const text = [ALGORITHM, url.searchParams.get('X-Amz-Date'), scope.join('/'), hash(request)].join('\n')
  let key = Buffer.from(`AWS4${secret}`)
  for (const part of [...scope, text]) key = createHmac('sha256', key).update(part).digest()
  return key.toString('hex')
}
