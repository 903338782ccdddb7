// Parses object store URLs. Error messages never quote values from an invalid URL, because they may be secrets.
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { MillraceError, nearestName } from '@millrace/base'
import { isValidKey } from './backed-store.ts'

/** A parsed `s3://` URL. */
export interface S3Location {
  /** The URL without its query parameters. */
  readonly url: string
  readonly bucket: string
  /** The key prefix. It is empty or ends with a slash. */
  readonly prefix: string
  readonly client: {
    readonly endpoint?: string
    readonly region?: string
    readonly forcePathStyle?: boolean
    readonly requestChecksumCalculation?: 'WHEN_SUPPORTED'
  }
}

type Environment = Readonly<Record<string, string | undefined>>

const PARAMETERS = ['endpoint', 'region', 'forcePathStyle']
const FORMS = 'Use s3://BUCKET/PREFIX or file:///DIRECTORY.'
const CREDENTIALS = 'Give credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, an AWS profile or a role.'

/** Parses `s3://BUCKET/PREFIX?endpoint=…&region=…&forcePathStyle=…`. */
export function s3Location(text: string, environment: Environment): S3Location {
  if (text.includes('@')) throw invalid('must not contain credentials or "@"', CREDENTIALS)
  const [, bucket, path = '', query = ''] = /^s3:\/\/(\w[\w.-]*)(?:\/([^?#]*?)\/*)?(?:\?([^#]*))?$/.exec(text) ?? []
  if (bucket === undefined) throw invalid('is malformed', FORMS)
  if (path !== '' && (!isValidKey(path) || /[&%]/.test(path)))
    throw invalid(
      'has an invalid prefix',
      'Use no empty, "." or ".." parts, and none of \\ : & %. Parameters follow a "?".',
    )
  return {
    url: path === '' ? `s3://${bucket}` : `s3://${bucket}/${path}`,
    bucket,
    prefix: path === '' ? '' : `${path}/`,
    client: clientConfig(parseParameters(query), environment),
  }
}

/** Returns the directory of a `file://` URL. On Windows, the URL includes a drive or a server name. */
export function parseFileUrl(text: string): string {
  if (!text.startsWith('file://')) throw invalid('has an unknown scheme', FORMS)
  if (/[?#]/.test(text))
    throw invalid('has parameters, but file:// takes none', 'In a name, write "?" as %3F and "#" as %23.')
  try {
    return resolve(fileURLToPath(text))
  } catch {
    throw invalid('does not name an absolute directory', 'Use file:///DIRECTORY, or file:///C:/DIRECTORY on Windows.')
  }
}

function parseParameters(query: string): URLSearchParams {
  const parameters = new URLSearchParams(query)
  for (const [name, value] of parameters) {
    if (!PARAMETERS.includes(name)) {
      const meant = nearestName(name, PARAMETERS)
      const shown = /^[\w.-]{1,24}$/.test(name) ? ` "${name}"` : ''
      const fix = meant ? `Did you mean "${meant}"?` : `The parameters are ${PARAMETERS.join(', ')}. ${CREDENTIALS}`
      throw invalid(`has an unknown parameter${shown}`, fix)
    }
    if (value === '' || parameters.getAll(name).length > 1)
      throw invalid(`needs exactly one value for "${name}"`, 'Correct or remove the parameter.')
  }
  return parameters
}

function clientConfig(parameters: URLSearchParams, environment: Environment): S3Location['client'] {
  const endpoint = parameters.get('endpoint') ?? endpointFromEnv(environment)
  // Default to us-east-1 for a custom endpoint. Most S3-compatible services have no regions, but request signing needs
  // one. For AWS itself there is no default, so that the SDK can read the region from the profile.
  const fallback = endpoint && 'us-east-1'
  const region =
    parameters.get('region') ?? (environment['AWS_REGION'] || environment['AWS_DEFAULT_REGION'] || fallback)
  const pathStyle = parameters.get('forcePathStyle')
  const checksums = environment['AWS_REQUEST_CHECKSUM_CALCULATION']?.toUpperCase()
  const origin = (name: string, variables: string): string => (parameters.has(name) ? '' : `, taken from ${variables}`)
  if (endpoint && !(/^https?:\/\/[^@?#]+$/.test(endpoint) && URL.canParse(endpoint)))
    throw invalid(
      `has an invalid endpoint${origin('endpoint', 'AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL')}`,
      'Use a URL such as http://127.0.0.1:9000, without credentials or parameters.',
    )
  if (region && !/^[a-z\d-]+$/i.test(region))
    throw invalid(
      `has an invalid region${origin('region', 'AWS_REGION or AWS_DEFAULT_REGION')}`,
      'Use a name such as eu-west-1.',
    )
  if (pathStyle !== null && !/^(?:true|false)$/.test(pathStyle))
    throw invalid('has an invalid forcePathStyle', 'Use true or false.')
  return {
    ...(endpoint && { endpoint }),
    ...(region && { region }),
    ...(pathStyle !== null && { forcePathStyle: pathStyle === 'true' }),
    ...(checksums === 'WHEN_SUPPORTED' && { requestChecksumCalculation: checksums }),
  }
}

/**
 * Returns the endpoint set in the environment. The SDK reads these variables too, but we need the value to apply our
 * defaults for S3-compatible services.
 */
function endpointFromEnv(environment: Environment): string | undefined {
  if (environment['AWS_IGNORE_CONFIGURED_ENDPOINT_URLS'] === 'true') return undefined
  return environment['AWS_ENDPOINT_URL_S3'] || environment['AWS_ENDPOINT_URL']
}

function invalid(problem: string, fix: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', `The remote storage URL ${problem}.`, { fix })
}
