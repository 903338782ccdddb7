/** The raw JSON functions, which TypeScript does not declare yet. */
const { rawJSON, isRawJSON } = JSON as unknown as { rawJSON(text: string): object; isRawJSON(value: unknown): boolean }

/**
 * Parses JSON so that `JSON.stringify` reproduces every number exactly, even a 64-bit ID. Returns undefined for invalid
 * JSON.
 */
export function parseExactJson(text: string): unknown {
  try {
    return JSON.parse(text, (_, value: unknown, { source = '' }: { readonly source?: string } = {}) =>
      typeof value === 'number' && String(value) !== source ? rawJSON(source) : value,
    )
  } catch {
    return undefined
  }
}

/** Whether a value from `parseExactJson` is a JSON object. */
export function isJsonObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isRawJSON(value)
}
