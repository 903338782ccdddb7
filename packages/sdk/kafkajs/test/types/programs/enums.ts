// Uses of the constants that compile only if they are enums.
import { CompressionTypes, ConfigResourceTypes, logLevel } from 'kafkajs'

export const labels: Record<logLevel, string> = { 0: 'off', 1: 'error', 2: 'warn', 4: 'info', 5: 'debug' }
export const codec: CompressionTypes.GZIP | CompressionTypes.None = CompressionTypes.GZIP

export function parseLevel(name: keyof typeof logLevel | undefined): logLevel {
  let level = logLevel.INFO
  if (name !== undefined) level = logLevel[name]
  return level
}

declare function unreachable(value: never): never

export function isBroker(type: ConfigResourceTypes): boolean {
  switch (type) {
    case ConfigResourceTypes.BROKER:
    case ConfigResourceTypes.BROKER_LOGGER:
      return true
    case ConfigResourceTypes.TOPIC:
    case ConfigResourceTypes.UNKNOWN:
      return false
    default:
      return unreachable(type)
  }
}
