import type { ConnectionOptions } from 'node:tls'
import type { ClientLogger, ClientOptions, OpenTelemetryApi } from '@millrace/client'
import type { logLevel } from './constants.ts'
import { KafkaJSConnectionError, KafkaJSNonRetriableError } from './errors.ts'
import type { logCreator, Logger } from './logger.ts'
import { numberOption, type RetryOptions } from './retry.ts'
import { type Mechanism, type SASLOptions, saslOptions } from './sasl.ts'
import { defaultSocketFactory, type ISocketFactory, toCreateSocket } from './sockets.ts'

/** Returns the broker addresses. Called before the first connection, and again if no broker is reachable. */
export type BrokersFunction = () => Promise<string[]> | string[]

/** The options of `new Kafka`. Times are milliseconds. */
export interface KafkaConfig {
  /** `host:port` of one or more brokers. */
  brokers: string[] | BrokersFunction
  /** The name of this client in the logs, metrics and quotas of the brokers. Default `kafkajs`. */
  clientId?: string
  /** Enables TLS, with the options of Node's `tls.connect`. */
  ssl?: boolean | ConnectionOptions
  /** The SASL mechanism and the credentials with which each connection authenticates. Default: none. */
  sasl?: SASLOptions | Mechanism
  /** Opens the connections, for example through a proxy. Default: Node's TCP or TLS sockets. */
  socketFactory?: ISocketFactory
  /** How long opening a connection may take, in milliseconds. Default 1000. */
  connectionTimeout?: number
  /**
   * How long authentication may take, in milliseconds. This includes waiting for a token provider. Default and minimum
   * 10000.
   */
  authenticationTimeout?: number
  /** The client re-authenticates this many milliseconds before its SASL session expires. Default 10000. */
  reauthenticationThreshold?: number
  /** How long the client waits for each response, in milliseconds. Default 30000. */
  requestTimeout?: number
  /** False disables `requestTimeout`. */
  enforceRequestTimeout?: boolean
  /** How calls are retried after retriable errors. Producers, consumers and admin clients can override it. */
  retry?: RetryOptions
  /** The most detailed level that is logged. `KAFKAJS_LOG_LEVEL` overrides it. Default `INFO`. */
  logLevel?: logLevel
  /** Creates the function that receives the log entries. Default: they are written to the console as JSON. */
  logCreator?: logCreator
  /**
   * The `@opentelemetry/api` module for the client's built-in spans, or false to disable them. Ignored if a tracer
   * already instruments this package. Default: the globally registered SDK.
   */
  openTelemetry?: OpenTelemetryApi | false
}

/** The value used for "no timeout". It is small enough that sums of timeouts still fit into an int32. */
const WEEK_MS = 604_800_000
/**
 * The lower bound for `authenticationTimeout`. KafkaJS never interrupts an authentication, so an application can work
 * there with a timeout that is far too short. Without this bound, the same application would fail here.
 */
const MIN_AUTHENTICATION_MS = 10_000

function timeoutOption(name: string, value: number | undefined, fallback: number): number {
  return Math.min(Math.ceil(numberOption(name, value, fallback)) || fallback, WEEK_MS)
}

/** How long to wait for a response. */
export function requestTimeoutMs({ enforceRequestTimeout = true, requestTimeout }: KafkaConfig): number {
  return enforceRequestTimeout ? timeoutOption('requestTimeout', requestTimeout, 30_000) : WEEK_MS
}

/** Converts a KafkaJS config to the native client's options. If an option is invalid, throws an error that names it. */
export function clientOptions(config: KafkaConfig, logger: Logger): ClientOptions & { readonly clientId: string } {
  const { brokers, ssl = null, sasl, socketFactory } = config
  return {
    ...(typeof brokers === 'function'
      ? { bootstrap: [], discoverBrokers: () => discover(brokers) }
      : { bootstrap: checkBrokers(brokers) }),
    ...((ssl || socketFactory) && { createSocket: toCreateSocket(socketFactory ?? defaultSocketFactory, ssl) }),
    sasl: sasl ? saslOptions(sasl, logger) : null,
    clientId: config.clientId ?? 'kafkajs',
    connectTimeoutMs: timeoutOption('connectionTimeout', config.connectionTimeout, 1_000),
    authenticationTimeoutMs: Math.max(
      MIN_AUTHENTICATION_MS,
      timeoutOption('authenticationTimeout', config.authenticationTimeout, 10_000),
    ),
    reauthenticationMarginMs: numberOption('reauthenticationThreshold', config.reauthenticationThreshold, 10_000),
    requestTimeoutMs: requestTimeoutMs(config),
    logger: clientLogger(logger),
  }
}

async function discover(brokers: BrokersFunction): Promise<readonly string[]> {
  let found: string[]
  try {
    found = await brokers()
  } catch (error) {
    throw new KafkaJSConnectionError(`Failed to connect: "config.brokers" threw: ${(error as Error).message}`)
  }
  return checkBrokers(found)
}

function checkBrokers(brokers: string[]): readonly string[] {
  const invalid = (problem: string): Error => new KafkaJSNonRetriableError(`Failed to connect: ${problem}`)
  if (!Array.isArray(brokers)) throw invalid(brokers ? 'brokers should be an array' : 'brokers should not be null')
  if (brokers.length === 0) throw invalid('brokers array is empty')
  return brokers.map((broker, at) => {
    if (typeof broker !== 'string' || broker === '')
      throw invalid(`broker at index ${at} is invalid "${typeof broker}"`)
    return broker.trim()
  })
}

/**
 * Adapts a KafkaJS logger. The native client's `info` entries, such as a closed idle connection, are routine and are
 * logged as `debug`.
 */
function clientLogger(logger: Logger): ClientLogger {
  return {
    debug: (fields, message) => logger.debug(message, fields),
    info: (fields, message) => logger.debug(message, fields),
    warn: (fields, message) => logger.warn(message, fields),
    error: (fields, message) => logger.error(message, fields),
  }
}
