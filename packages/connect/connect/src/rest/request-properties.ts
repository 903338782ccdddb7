import { isObject } from '@millrace/base'
import type { Properties } from '../connector.ts'
import { anyJson } from '../converters/json-values.ts'
import { RestError } from './rest-error.ts'

/** Parses the settings in a request body. Settings with a null value are omitted. */
export function parseProperties(value: unknown): Properties {
  return Object.fromEntries(
    Object.entries(asObject(value)).flatMap(([key, one]) => (one === null ? [] : [[key, settingText(key, one)]])),
  )
}

/**
 * Converts a JSON setting to text. Lists are joined with commas. Objects, and lists that contain objects, remain JSON.
 */
export function settingText(key: string, value: unknown): string {
  if (typeof value === 'string' || typeof value === 'number') return String(value)
  if (!Array.isArray(value) || value.some(isObject)) return anyJson(value)
  const invalid = value.find((item) => item === null || typeof item === 'object' || /(?<!\\),/.test(String(item)))
  if (invalid === undefined) return value.join()
  throw new RestError(
    400,
    `The list ${anyJson(value)} of ${key} has the element ${anyJson(invalid)}, which would not be parsed back as one element. Use a comma-separated string instead of the list.`,
  )
}

export function asObject(value: unknown): object {
  if (isObject(value)) return value
  const isOfConnectors = Array.isArray(value) && value.some((item) => isNamedConfig(item))
  throw new RestError(
    400,
    isOfConnectors
      ? 'The body of the request is a list of connectors, as "millrace dev --connectors" reads it. Send each of them in a request of its own.'
      : 'The body of the request must be a JSON object',
  )
}

function isNamedConfig(value: unknown): boolean {
  return isObject(value) && 'config' in value
}
