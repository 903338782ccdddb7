// Turns repository files into pages of the documentation site. Every file that the manual links to is included, so the
// links work regardless of where the repository is hosted.
import { readFileSync, statSync } from 'node:fs'
import { join, posix } from 'node:path'
import { ROOT } from '../workspace.ts'

export interface SidebarItem {
  readonly text: string
  readonly link?: string
  readonly collapsed?: boolean
  readonly items?: readonly SidebarItem[]
}

export const INDEX = 'docs/README.md'
const IMAGE = /\.(?:png|svg)$/
/** Matches a relative link, and captures its text, path and anchor. */
const LINK = /\[([^[\]]*)\]\(([^)#:]+)(#[^)]*)?\)/g
const LINK_OR_CODE = new RegExp(`${LINK.source}|(\`+).*?\\4`, 'gs')

/** Maps a repository file to its path in the site's source directory. */
export function sitePath(file: string): string {
  if (file === INDEX) return '/index.md'
  // VitePress skips names that begin with a dot.
  const path = file.startsWith('docs/') ? file.slice('docs'.length) : `/repository/${file}`
  return path.replaceAll('/.', '/') + (file.endsWith('.md') || IMAGE.test(file) ? '' : '.md')
}

/** Returns the content of a file for the site, and the files that it links to. A source file becomes a code block. */
export function readPage(file: string): { content: string | Buffer; linked: string[] } {
  const linked: string[] = []
  const bytes = readFileSync(join(ROOT, file))
  if (IMAGE.test(file)) return { content: bytes, linked }
  const source = bytes.toString()
  if (!file.endsWith('.md')) {
    const language = /\.(ts|js|json|yaml|xml|java|go|py)$/.exec(file)?.[1] ?? 'text'
    return { content: `# ${posix.basename(file)}\n\n\`${file}\`\n\n~~~~${language}\n${source}\n~~~~\n`, linked }
  }
  const content = source
    .replaceAll(/^<!--.*-->$|(?<=^```\w+) .*/gm, '')
    .replaceAll(LINK_OR_CODE, (match, text: string, link?: string, anchor?: string) => {
      if (link === undefined) return match
      const target = posix.join(posix.dirname(file), link)
      const stats = statSync(join(ROOT, target), { throwIfNoEntry: false })
      if (stats?.isDirectory()) return `${text} (\`${target}\` in the repository)`
      // If the target is missing, keep the link anyway, so that the site build reports a dead link.
      if (stats !== undefined) linked.push(target)
      return `[${text}](${sitePath(target)}${anchor ?? ''})`
    })
  return { content, linked }
}

/** Builds the sidebar from the index page, with a group for each section and a subgroup for each table row. */
export function readSidebar(): SidebarItem[] {
  const [, ...sections] = readPage(INDEX).content.toString().split(/^## /m)
  return sections.map((section) => {
    const [text = '', ...lines] = section.split('\n')
    return { text, collapsed: true, items: lines.flatMap(sidebarItems) }
  })
}

function sidebarItems(line: string): SidebarItem[] {
  const items = Array.from(line.matchAll(LINK), ([, text = '', link = '']) => ({
    text: text.replace(/^./, (letter) => letter.toUpperCase()),
    link,
  }))
  const group = /^\| (.+?) \| \[/.exec(line)?.[1]
  if (group !== undefined) return [{ text: group, collapsed: true, items }]
  return line.startsWith('- ') ? items : []
}
