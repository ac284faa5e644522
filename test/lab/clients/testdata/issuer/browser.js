// Logs in with Chromium, and prints the last page.
//
//   node browser.js CHROMIUM URL NAME
import { chromium } from 'playwright-core';

const [executablePath, url, name] = process.argv.slice(2);
const browser = await chromium.launch({
  executablePath,
  // The issuer's pages ask for a font on the Internet. Only this machine may be called.
  args: ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1', '--no-proxy-server', '--disable-quic', '--disable-gpu'],
});
try {
  const page = await browser.newPage({ ignoreHTTPSErrors: true }); // It does not know the lab's authority.
  page.setDefaultTimeout(120_000);
  await page.goto(url);
  await page.fill('[name=login]', name);
  await page.fill('[name=password]', 'any');
  await page.getByRole('button', { name: 'Sign-in' }).click();
  await page.getByRole('button', { name: 'Continue' }).click();
  await page.waitForURL(({ pathname }) => pathname === '/callback');
  console.log(await page.innerText('body'));
} finally {
  await browser.close();
}
