/** The colours suit light and dark pages. The background is transparent. */
export const BAR_STYLE = `
text { font: 13px system-ui, sans-serif; fill: #24292f }
.title { font-weight: 600 }
.small { font-size: 11px }
.bar { fill: #8c959f }
.own { fill: #1f883d }
@media (prefers-color-scheme: dark) { text { fill: #e6edf3 } .bar { fill: #6e7681 } .own { fill: #3fb950 } }`
