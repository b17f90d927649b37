<?php
// Fetches pages with one handle of curl, and prints the status and URL of each.
$curl = curl_init();
foreach (array_slice($argv, 1) as $url) {
    curl_setopt_array($curl, [CURLOPT_URL => $url, CURLOPT_RETURNTRANSFER => true]);
    curl_exec($curl);
    echo curl_getinfo($curl, CURLINFO_RESPONSE_CODE), " $url", curl_error($curl), "\n";
}
