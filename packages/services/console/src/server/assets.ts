import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { MillraceError } from '@millrace/base'
import type { FastifyInstance } from 'fastify'

/** The asset locations: next to the bundle in an installed package, or in the package root in the repository. */
const DIRECTORIES = ['../assets/', '../../assets/']
const YEAR_S = 31_536_000

interface Asset {
  readonly type: string
  readonly read: () => Promise<string>
}

/** Serves the stylesheet and the script. Their URLs contain a hash, so browsers can cache them until they change. */
export class Assets {
  readonly style: string
  private readonly styleText: string
  private script: Promise<string> | null = null

  constructor() {
    const style = found('console.css')
    if (style === null)
      throw new MillraceError('CONFIG_INVALID', 'The console cannot find its style sheet next to its code.', {
        fix: 'A bundled application cannot start a console: install the package, and run "millrace console".',
      })
    this.styleText = readFileSync(style, 'utf8')
    this.style = `/assets/${contentHash(this.styleText)}/console.css`
  }

  async scriptUrl(): Promise<string> {
    return `/assets/${contentHash(await this.scriptText())}/console.js`
  }

  serve(server: FastifyInstance): void {
    const assets = new Map<string, Asset>([
      ['console.css', { type: 'text/css; charset=utf-8', read: async () => this.styleText }],
      ['console.js', { type: 'text/javascript; charset=utf-8', read: () => this.scriptText() }],
    ])
    server.get<{ Params: { name: string } }>('/assets/:hash/:name', async ({ params }, reply) => {
      const asset = assets.get(params.name)
      if (asset === undefined) return reply.callNotFound()
      const text = await asset.read()
      return reply.type(asset.type).header('cache-control', `private, max-age=${YEAR_S}, immutable`).send(text)
    })
  }

  private scriptText(): Promise<string> {
    this.script ??= scriptFrom(found('console.js'))
    return this.script
  }
}

function found(name: string): string | null {
  const paths = DIRECTORIES.map((directory) => fileURLToPath(new URL(`${directory}${name}`, import.meta.url)))
  return paths.find(existsSync) ?? null
}

/**
 * Returns the prebuilt browser script. When running from the repository, it bundles the source on the first page view
 * instead.
 */
async function scriptFrom(built: string | null): Promise<string> {
  if (built !== null) return readFileSync(built, 'utf8')
  // Use `require`, because an import would make the bundler a dependency of the installed package.
  const { build } = createRequire(import.meta.url)('rolldown') as typeof import('rolldown')
  const input = fileURLToPath(new URL('../../browser/main.ts', import.meta.url))
  const { output } = await build({ input, write: false, platform: 'browser', output: { format: 'iife', minify: true } })
  return output[0].code
}

function contentHash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 12)
}
