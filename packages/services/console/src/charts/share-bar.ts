import { html, type Markup } from '@millrace/base'

/** A share of a whole as a bar. Its number stands beside it, so screen readers leave the bar out. */
export function shareBar(share: number, tone: 'a' | 'e' | '' = ''): Markup {
  const width = Math.round(100 * Math.min(1, Math.max(0, share)))
  return html`<svg class="share wide" viewBox="0 0 100 6" preserveAspectRatio="none" aria-hidden="true">
    <rect width="100" height="6" />
    <rect class="part ${tone}" width="${width}" height="6" />
  </svg>`
}

/** `91 %`. A little is not nothing. */
export function shareText(share: number): string {
  const percent = 100 * share
  return percent > 0 && percent < 1 ? '< 1 %' : `${Math.round(percent)} %`
}
