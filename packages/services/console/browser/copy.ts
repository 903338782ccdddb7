/** Copies text to the clipboard. */
export function copy(text: string): void {
  // Browsers offer the clipboard only to pages that came over HTTPS, or from the same machine.
  if (isSecureContext) return void navigator.clipboard.writeText(text)
  const { activeElement: focused } = document
  const field = document.createElement('textarea')
  field.value = text
  document.body.append(field)
  field.select()
  document.execCommand('copy')
  field.remove()
  if (focused instanceof HTMLElement) focused.focus()
}

/** Returns the text to copy for the copy button that contains `target`, or null if `target` is not in a copy button. */
export function copiedAt(target: Element): string | null {
  const { copy: text, copyAddress: address } =
    target.closest<HTMLElement>('[data-copy], [data-copy-address]')?.dataset ?? {}
  return text ?? (address === undefined ? null : new URL(address, location.href).href)
}
