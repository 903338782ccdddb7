/** The name of a table, such as `public.orders`. Quotes keep `"a.b".c` and `a."b.c"` apart. */
export function tableKey(path: readonly [string, string]): string {
  return path.map((name) => (/[."]/.test(name) ? JSON.stringify(name) : name)).join('.')
}

/** Removes the quotes that `tableKey` has added. */
export function plainName(key: string): string {
  return key.replaceAll(/"(?:[^"\\]|\\.)*"/g, (quoted) => JSON.parse(quoted) as string)
}
