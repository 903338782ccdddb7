import { CLIENT_SOFTWARE, ErrorCode } from '@millrace/base'
import { featureLevel, FEATURES } from '@millrace/metadata'
import { type ApiVersionsRequest, type ApiVersionsResponse, DebugNodeApi } from '@millrace/protocol'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/** The first version with the name of the client software (KIP-511) and with the features of the cluster. */
const FEATURES_SINCE = 3
/** Valid names and versions of client software. */
const SOFTWARE_NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/

/**
 * Lists the supported APIs and versions from the API table. A request with an unknown version never reaches this
 * handler, and receives a version 0 response (KIP-511). The features epoch is the metadata log index, which is the same
 * on all brokers and only increases. As in Kafka, a request during a SASL exchange fails with ILLEGAL_SASL_STATE.
 */
export function apiVersions(
  exchange: Exchange<ApiVersionsResponse>,
  request: ApiVersionsRequest,
  deps: HandlerDeps,
): void {
  const hasFeatures = exchange.version >= FEATURES_SINCE
  if (hasFeatures) exchange.connection.software = request.clientSoftwareName === CLIENT_SOFTWARE ? 'millrace' : 'other'
  const namesError = !hasFeatures || hasValidNames(request) ? ErrorCode.NONE : ErrorCode.INVALID_REQUEST
  const { sasl } = exchange.connection
  const errorCode = sasl?.isLoggingIn === true ? ErrorCode.ILLEGAL_SASL_STATE : namesError
  const isValid = errorCode === ErrorCode.NONE
  const features = hasFeatures && isValid ? FEATURES : []
  // Advertise DebugNode and the later APIs only to Millrace's client. Other clients would list them as unknown.
  const isOwnClient = exchange.connection.software === 'millrace'
  deps.redirector.completeHandshake(exchange, {
    errorCode,
    apiKeys: isValid ? deps.apiVersions.filter(({ apiKey }) => isOwnClient || apiKey < DebugNodeApi.key) : [],
    throttleTimeMs: 0,
    supportedFeatures: features.map(({ name, min, max }) => ({ name, minVersion: min, maxVersion: max })),
    finalizedFeaturesEpoch: hasFeatures && isValid ? deps.broker.image.index : -1,
    finalizedFeatures: features.map(({ name }) => {
      const level = featureLevel(deps.broker.image, name)
      return { name, maxVersionLevel: level, minVersionLevel: level }
    }),
    zkMigrationReady: false,
  })
  if (sasl?.isLoggingIn === true) sasl.abortLogin()
}

function hasValidNames({ clientSoftwareName, clientSoftwareVersion }: ApiVersionsRequest): boolean {
  return SOFTWARE_NAME.test(clientSoftwareName) && SOFTWARE_NAME.test(clientSoftwareVersion)
}
