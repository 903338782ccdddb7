import { html, type Markup } from '@millrace/base'

/** Renders a fraction as a bar. It is hidden from screen readers, because the number appears next to it. */
export function shareBar(share: number, tone: 'a' | 'e' | '' = ''): Markup {
  const width = Math.round(100 * Math.min(1, Math.max(0, share)))
  return html`<svg class="share wide" viewBox="0 0 100 6" preserveAspectRatio="none" aria-hidden="true">
    <rect width="100" height="6" />
    <rect class="part ${tone}" width="${width}" height="6" />
  </svg>`
}

/** Formats a fraction as a percentage, such as `91 %`. Small values are not rounded to zero. */
export function shareText(share: number): string {
  const percent = 100 * share
  return percent > 0 && percent < 1 ? '< 1 %' : `${Math.round(percent)} %`
}
