import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Writes temporary files, calls `use` with their paths, and deletes them. */
export async function withFiles<N extends string, T>(
  contents: Readonly<Record<N, string>>,
  use: (paths: Readonly<Record<N, string>>) => Promise<T>,
): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'conformance-'))
  try {
    const paths = Object.entries<string>(contents).map(([name, text]) => {
      const path = join(directory, `${name}.json`)
      writeFileSync(path, text)
      return [name, path] as const
    })
    return await use(Object.fromEntries(paths) as Record<N, string>)
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}
