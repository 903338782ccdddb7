// Preloaded with --import. Applies a planted bug's edits to source files as they are loaded.
import { registerHooks } from 'node:module'
import { applyEdits, BUG_VARIABLE, type Edit, PACKAGES } from './edits.ts'

const all = JSON.parse(process.env[BUG_VARIABLE] ?? '[]') as Edit[]
const editsByUrl = Map.groupBy(all, ({ file }) => new URL(file, PACKAGES).href)

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    const edits = editsByUrl.get(url)
    if (edits === undefined) return loaded
    return { ...loaded, source: applyEdits(Buffer.from(loaded.source as string | Uint8Array).toString(), edits) }
  },
})
