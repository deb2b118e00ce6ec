<?php
$body = file_get_contents("php://input");
$digest = hash("sha256", $body);
file_put_contents(__DIR__ . "/uploads/$digest", $body);
echo $digest;
